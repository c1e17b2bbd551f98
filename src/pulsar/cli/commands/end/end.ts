/** The command `end`. */

import { systemClock } from '../../../../platform/index.js';
import { endTopic, unselectedAmong } from '../../../../supervisor/runtime/operations/index.js';
import { MoveRecords } from '../../../adapter/cluster/index.js';
import { readAuditRecord } from '../../../classic/verify/index.js';
import { followsPolicies } from '../../config/index.js';
import { type Batch, type Facts, NotApplicable } from '../../jobs.js';
import { DROPPED, dropping } from '../../operate/backlog.js';
import type { Direction, Operator } from '../../operate/operator.js';
import { plural } from '../../status/index.js';
import { refusalOf } from './remains.js';

const WARNINGS = {
  cutOver:
    'warning: the source is not terminated. Producers can send to it, and nothing copies their messages. Terminate or delete it',
  inUse:
    'warning: the source is not terminated, and was never cut over. Applications may still use it, and their subscriptions have not moved. Keep the source, or move it and cut it over',
  unknown:
    'warning: the source may not be terminated, because the record of its cut-over cannot be read. Look at its clients before you delete it',
};

/** The command needs a confirmation to drop a backlog, or to remove a move whose source is not terminated. */
export const END_COUNTS = {
  destroys: [DROPPED.destroys, 'unterminated'],
  // The command is called a clean-up, so a script must say that it may lose something.
  needsConsent: [DROPPED.destroys, 'notCutOver'],
  totals: { ...DROPPED.totals, unterminated: (sum) => `${plural(sum, 'source')} not terminated` },
} as const satisfies Partial<Batch>;

export async function end(operator: Operator, directions: readonly Direction[]): Promise<'done' | 'failed'> {
  const { config, operation, session, isDryRun } = operator;
  const { topic, lost } = operation;
  const selection = followsPolicies(config) ? await operator.withPolicies(session.clusters.values()) : config;
  const open = new Map<Direction | undefined, Facts>();
  for (const direction of unselectedAmong(selection, topic, directions)) {
    const stage = await stageOf(direction);
    if (stage !== undefined && stage !== 'terminated') {
      operator.report(direction, WARNINGS[stage]);
      open.set(direction, stage === 'cutOver' ? { unterminated: 1 } : { unterminated: 1, notCutOver: 1 });
    }
    // A cut-over has compared the topics itself, and a lost source can repair nothing.
    const canRepair = stage !== 'cutOver' && stage !== 'terminated' && session.clusters.has(direction.from);
    if (!(await mayDropFinding(operator, direction, canRepair))) return 'failed';
  }
  for await (const step of endTopic(session.operations, selection, { topic, directions, lost, isDryRun })) {
    if (step.type === 'nothingToEnd')
      throw lost === undefined ? refusalOf(operation, step.reason) : new NotApplicable(step.reason);
    if (step.type === 'mergesAgain') {
      operator.log(`${topic}: ${step.cluster} merges segments by itself again`);
      continue;
    }
    const { from, to, as, dropped } = step.direction;
    const what = step.isLost ? 'the subscription' : 'the subscriptions and cursors';
    const text = `${isDryRun ? 'would remove' : 'removed'} ${what}${dropping(dropped, isDryRun)}`;
    const known = directions.find((one) => one.from === from && one.to === to && one.as === as);
    operator.report(step.direction, text, { dropped, ...open.get(known) });
    if (known !== undefined) operator.announce('end', known);
  }
  return 'done';
}

/** Undefined unless the direction is a move. An unreadable record must not stop the command that removes it. */
async function stageOf({ as, state, store }: Direction): Promise<keyof typeof WARNINGS | 'terminated' | undefined> {
  if (as === undefined) return undefined;
  try {
    const stage = (await new MoveRecords(state, store).cutover())?.stage;
    if (stage === 'terminated') return stage;
    return stage === 'done' ? 'cutOver' : 'inUse';
  } catch {
    return 'unknown';
  }
}

/** Names an open finding of the audit. Returns false if that needs a confirmation, and has got none. */
async function mayDropFinding(operator: Operator, direction: Direction, canRepair: boolean): Promise<boolean> {
  const { from, to, state, store } = direction;
  const { isDryRun, operation, output } = operator;
  const { difference: finding } = await readAuditRecord(state.audit(store), systemClock);
  if (finding === undefined) return true;
  const risk = `the audit has an open finding: ${finding}`;
  const question = `${operation.topic}, ${from} -> ${to}: ${risk}. End it, and give up the repair?`;
  const repair = operator.suggest(['verify', operation.topic, '--cluster', from, '--to', to, '--repair']);
  if (canRepair && !isDryRun && !(await output.confirm(question))) {
    const text = `nothing was removed, because ${risk}. Add --yes to give it up, or repair it first: ${repair}`;
    operator.report(direction, text, { finding, isChanged: false });
    return false;
  }
  operator.report(
    direction,
    canRepair && isDryRun
      ? `the end needs a confirmation, because ${risk}. Or repair it first: ${repair}`
      : `warning: ${risk}`,
  );
  return true;
}
