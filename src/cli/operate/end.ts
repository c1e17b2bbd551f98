/** The command `end`. */
import { isConfiguredMove } from '../../adapters/pulsar/cluster/index.js';
import { allowAutomaticMerges } from '../../adapters/pulsar/index.js';
import { show } from '../../core/errors.js';
import { followsPolicies, settingsFor } from '../config/index.js';
import { NotApplicable } from '../jobs.js';
import { dropping } from './backlog.js';
import type { Direction, Operator } from './operator.js';

/** Timeout for all processes to stop replicating a direction. It exceeds the 15 seconds needed to detect a killed process. */
const LEAVE_MS = 20_000;
const STILL_SELECTED = 'the configuration still selects it. Remove it there first';

/** Ends the replication of a topic in the directions that are no longer configured. */
export async function end(operator: Operator, directions: readonly Direction[]): Promise<'done'> {
  const { config, operation, session } = operator;
  const { topic, lost } = operation;
  const complete = followsPolicies(config) ? await operator.withPolicies(session.clusters.values()) : config;
  const selected = settingsFor(complete, topic).directions;
  const left = directions.filter(({ from, to, as }) =>
    as === undefined
      ? !selected.some(([a, b]) => a === from && b === to)
      : !isConfiguredMove(config, { topic, from, to, as }),
  );
  if (lost === undefined && left.length === 0) throw new NotApplicable(STILL_SELECTED);
  if (lost !== undefined && selected.flat().includes(lost)) throw new Error(STILL_SELECTED);
  if (lost !== undefined && !(await endTo(operator, lost)) && left.length === 0) {
    throw new NotApplicable(`no cluster keeps messages for ${show(lost)}`);
  }
  for (const direction of left) {
    await waitUntilLeft(operator, direction);
    await remove(operator, direction, 'the subscriptions and cursors');
    operator.announce('end', direction);
  }
  const isOnlyMoved = left.length > 0 && left.every(({ as }) => as !== undefined);
  for (const { name, admin } of session.clusters.values()) {
    if (operator.isDryRun || selected.flat().includes(name) || isOnlyMoved) continue;
    const merges = await allowAutomaticMerges(admin, topic);
    if (merges.type !== 'ok' && merges.type !== 'notFound') {
      throw new Error(`${name} does not merge segments by itself yet: ${merges.reason}`);
    }
    if (merges.type === 'ok' && merges.value) operator.log(`${topic}: ${name} merges segments by itself again`);
  }
  return 'done';
}

/** Deletes the replication subscriptions that retain messages for a lost cluster. Returns false if there are none. */
async function endTo(operator: Operator, to: string): Promise<boolean> {
  let isRemoved = false;
  for (const from of operator.session.clusters.keys()) {
    if ((await operator.stored({ from, to }).backlog()) === 'none') continue;
    await remove(operator, { from, to }, 'the subscription');
    isRemoved = true;
  }
  return isRemoved;
}

async function waitUntilLeft(operator: Operator, { from, to, state, store }: Direction): Promise<void> {
  if (await operator.within(LEAVE_MS, async () => (await state.membersOf(store)).length === 0)) return;
  const processes = (await state.membersOf(store)).join(', ');
  throw new Error(`${processes} still replicates it from ${from} to ${to}. Remove it from that configuration first`);
}

async function remove(
  operator: Operator,
  direction: Pick<Direction, 'from' | 'to' | 'as'>,
  what: string,
): Promise<void> {
  const { isDryRun } = operator;
  const stored = operator.stored(direction);
  const { clause, facts } = dropping(await stored.backlog(), isDryRun);
  if (!isDryRun) await stored.remove();
  operator.report(direction, `${isDryRun ? 'would remove' : 'removed'} ${what}${clause}`, facts);
}
