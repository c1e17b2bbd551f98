/** Creates a cluster's internal topics: the state topic for cursors, and the lock topic for leader election. */
import { RETRY, retry } from '../../../platform/index.js';
import type { Finding, Notify } from '../../../supervisor/ports/index.js';
import type { AdminFailure } from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { checkAnswers, checkUrlsByState, stateRights } from '../connection/index.js';
import { prepareState, tryToPrepare } from '../state/index.js';

const CHECK_BROKERS = 'check that the brokers run, and that isthmus check can reach all of them';

/** Checks a cluster and creates what it lacks. Changes nothing on a cluster that fails the first check. */
export async function prepareCluster(
  connection: PulsarConnection,
  signal: AbortSignal,
  notify: Notify,
  needsScalable = true,
): Promise<readonly Finding[]> {
  // Usually an earlier start has prepared everything. A dry run shows that while the check runs, which saves round trips.
  const isPrepared = hasState(connection);
  connection.client.locate?.(connection.stateTopic, ['control']);
  const findings = await checkAnswers(connection, needsScalable);
  if (signal.aborted || findings.length > 0) return findings;
  if (await isPrepared) connection.brokerName().catch(() => undefined);
  else {
    const unprepared = await createState(connection, notify);
    if (unprepared.length > 0) return unprepared;
  }
  const [lock, urls] = await Promise.all([createLock(connection, signal), checkUrlsByState(connection)]);
  const faults = lock.length > 0 ? lock : urls;
  // Wait for the name now, so that directions can start later while this cluster is down.
  if (faults.length === 0) await connection.brokerName();
  return faults;
}

function hasState({ admin, stateTopic }: PulsarConnection): Promise<boolean> {
  return prepareState(admin, { topic: stateTopic, checkOnly: true }).then(
    ({ steps, problems }) => steps.length + problems.length === 0,
    () => false,
  );
}

/** Without its policies, a broker deletes the records of the state topic. So a request that got no answer must be repeated first. */
export async function createState(
  { name, admin, stateTopic }: PulsarConnection,
  notify: Notify,
): Promise<readonly Finding[]> {
  const { steps, problems, unanswered } = await tryToPrepare(admin, { topic: stateTopic });
  for (const step of steps) notify(`prepared the state namespace: ${step}`);
  if (unanswered !== undefined)
    return [{ severity: 'fault', where: `cluster ${name}`, what: unanswered, remedy: CHECK_BROKERS }];
  for (const problem of problems) notify(problem);
  return [];
}

export async function createLock(connection: PulsarConnection, signal: AbortSignal): Promise<readonly Finding[]> {
  const { name, admin, lockTopic, stateNamespace } = connection;
  const lock = await admin.createPersistent(lockTopic);
  const isThere = lock.type === 'ok' || lock.type === 'conflict' || lock.type === 'unauthorized';
  const failure = isThere ? await keepLock(connection, signal) : lock;
  if (failure === undefined) return [];
  const { type, reason } = failure;
  const remedy =
    type === 'unavailable'
      ? CHECK_BROKERS
      : type === 'unauthorized'
        ? stateRights(stateNamespace)
        : lock.type === 'unauthorized'
          ? `create it yourself, or grant the permission: ${lock.reason}`
          : 'name a layoutToken that may create it, or create it yourself';
  return [{ severity: 'fault', where: `cluster ${name}`, what: `${lockTopic}: ${reason}`, remedy }];
}

/**
 * Creates a subscription on the lock topic, or returns why that is not possible. Without a subscription, the broker deletes the
 * topic when it is idle. The leader election terms would then start at 0 again.
 */
async function keepLock(
  { admin, lockTopic }: PulsarConnection,
  signal: AbortSignal,
): Promise<AdminFailure | undefined> {
  const kept = await retry(() => admin.putPersistentSubscription(lockTopic, 'keep'), RETRY.moment, {
    // The broker refuses the request for a moment while another process creates the same subscription.
    isFailure: ({ type }) => (type === 'refused' || type === 'unavailable') && !signal.aborted,
  });
  return kept.type === 'ok' || kept.type === 'conflict' ? undefined : kept;
}
