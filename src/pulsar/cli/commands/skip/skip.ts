/** The command `skip`: asks the running processes to skip the entries that they hold. */
import { NotApplicable } from '../../jobs.js';
import type { Direction, Operator } from '../../operate/operator.js';
import type { SkippedEntry } from '../../operator-requests.js';

export async function skip(operator: Operator, directions: readonly Direction[]): Promise<'done'> {
  const { isDryRun, operation, output } = operator;
  let skipped = 0;
  for (const direction of directions) {
    const { from, to } = direction;
    for (const entry of await (isDryRun ? heldIn : skipIn)(operator, direction)) {
      const { segmentId, position, message } = entry;
      skipped++;
      const verb = isDryRun ? 'would skip' : 'skipped';
      operator.log(`${verb} entry ${position} of segment ${segmentId}, ${from} -> ${to}: ${message}`);
      output.add({ from, to, ...entry, skipped: 1 });
      operator.announce('skip', direction, segmentId);
    }
  }
  if (skipped > 0) return 'done';
  const [segmentId] = operation.segments;
  const what = segmentId === undefined ? 'no segment holds an entry' : `segment ${segmentId} holds no entry`;
  throw new NotApplicable(`${what}, so nothing was skipped`);
}

async function skipIn(operator: Operator, direction: Direction): Promise<readonly SkippedEntry[]> {
  const [segmentId] = operator.operation.segments;
  // After a question, only the entries that it showed are skipped.
  const shown = operator.output.confirmed?.filter(({ from, to }) => from === direction.from && to === direction.to);
  const requests = shown?.map((one) => ({ segmentId: Number(one.segmentId), position: String(one.position) })) ?? [
    segmentId === undefined ? {} : { segmentId },
  ];
  const answers = await Promise.all(
    requests.map((request) => operator.ask<{ skipped: SkippedEntry[] }>(direction, { action: 'skip', ...request })),
  );
  return answers.flat().flatMap(({ skipped }) => skipped);
}

/** The entries that `skipIn` would skip, from the status of the processes. */
async function heldIn(operator: Operator, { from, to, state, store }: Direction): Promise<readonly SkippedEntry[]> {
  const { topic, segments } = operator.operation;
  const statuses = await operator.session.statuses();
  const processes = await state.membersOf(store);
  const silent = processes.filter((process) => !statuses.some((status) => status.process === process));
  if (silent.length > 0) throw new Error(`${silent.join(', ')} does not answer, so its held entries are unknown`);
  return statuses
    .flatMap((status) => status.topics.find((line) => line.topic === topic)?.directions ?? [])
    .flatMap((line) => (line.from === from && line.to === to ? line.segments : []))
    .filter(({ segmentId }) => segments.length === 0 || segments.includes(segmentId))
    .flatMap(({ segmentId, held }) => (held ? { segmentId, position: held.position, message: held.message } : []));
}
