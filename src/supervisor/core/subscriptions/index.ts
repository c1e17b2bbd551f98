/**
 * Decides which messages may be acknowledged on one cluster (the destination), because the consumers of a subscription have
 * acknowledged them on another (the source). An acknowledgement cannot be undone, but a redelivery can be tolerated.
 *
 * Every transfer goes the same way: it reads the destination in stored order, some evidence judges each entry, and the plan turns
 * those verdicts into acknowledgements and counts (plan.ts). Only the evidence differs, because brokers show different facts.
 * Each kind of evidence has a folder, and the files beside them are shared.
 *
 * Invariant: a message is acknowledged on the destination only if there is evidence for both of these facts.
 *
 * 1. The source has stored the message (arrivals.ts). Either the message was published there, or the replication cursor from its
 *    origin to the source has passed it, and has not left it out. This must hold for the history that the source has now, because
 *    a restore or a new topic empties a backlog without any consumer (history.ts).
 * 2. The subscription on the source has acknowledged everything that the source stored of the message.
 *    - Planned switch (switch/unacknowledged.ts): consumers are locked out, and the whole backlog of every segment is read after fact 1
 *      was established. A segment that lacks the subscription counts as unread. The message is not in that backlog.
 *    - Cut-over of a move (cutover/moved-position.ts): the cursor of the subscription lists the original as acknowledged, or the
 *      broker leaves it out of the locked backlog (cutover/backlog-search.ts).
 *    - Topics that the brokers replicate themselves (src/pulsar/classic/decide/sync): the cursor lists a twin as acknowledged. Reading that
 *      twin proves fact 1 too.
 *    - Failover (failover/standby-tracker.ts): a snapshot of the source is taken after fact 1 was established. In every segment, the
 *      subscription has acknowledged all entries of that snapshot.
 *
 * Why this is safe: by fact 1, the message was on the source before the backlog was read or the snapshot was taken. So the
 * backlog or the snapshot would contain it, unless it was acknowledged. Both facts must come from the same history. Then the
 * conclusion stays true, so old evidence, an interrupted switch and two processes that act at once can cause only redeliveries.
 *
 * The argument assumes that the source deletes only acknowledged entries. A message that the source's broker drops from the
 * subscription (TTL, quota) counts as acknowledged: consumers that stayed would not get it either. `mayHaveDeletedUnread`
 * recognises a subscription that does not keep its sealed segments. Nothing is acknowledged for such a subscription.
 * `mayLackUpToMs` recognises a standby that may have deleted messages before it had the subscription.
 *
 * Without evidence, a message stays unacknowledged (plan.ts), and the announced number of redeliveries includes it.
 */
export { ackSetOf, isUnacknowledged } from './ack-set.js';
export * from './arrivals.js';
export * from './cluster-roles.js';
export * from './cutover/backlog-search.js';
export { EarlyAcknowledgements } from './cutover/early-acknowledgements.js';
export * from './cutover/moved-position.js';
export * from './cutover/partition-pass.js';
export * from './cutover/source-cursor.js';
export type { Identity } from './entry-set.js';
export { BacklogSet, EntrySet } from './entry-set.js';
export * from './failover/standby-position.js';
export * from './failover/standby-tracker.js';
export * from './history.js';
export * from './mirror-loss.js';
export * from './mirror-owner.js';
export * from './plan.js';
export {
  allButLast,
  appendRange,
  commonRanges,
  countEntries,
  openRuns,
  type PositionRanges,
  prefixOf,
  type Range,
  rangeAt,
  rangeOfEntry,
  rangeOfRun,
  runsIn,
  unionOf,
  withoutRanges,
} from './position-ranges.js';
export * from './segment-progress.js';
export * from './standby-advice.js';
export * from './standby-rule.js';
export type { Bounds, Stretch } from './stretches.js';
export { Surplus } from './surplus.js';
export * from './switch/unacknowledged.js';
