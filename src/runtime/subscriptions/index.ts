/**
 * Switches the consumers of a subscription to another cluster: `switchSubscription` while both clusters run, `SubscriptionFollower`
 * and `failOverSubscription` for the loss of one. core/subscriptions states the invariant that all of them keep.
 */
export type { SubscriptionTopic } from './arrival.js';
export * from './classic/index.js';
export { type FailoverOptions, type FailoverResult, failOverSubscription } from './failover.js';
export { type FollowedSubscription, SubscriptionFollower, type SubscriptionFollowerOptions } from './follower.js';
export { declareMirror, loadRoles } from './stored-roles.js';
export { type SwitchOptions, type SwitchResult, switchSubscription } from './switch.js';
export { type PlannedTransfer, planTransfer, type SubscriptionTransfer, type TransferOptions } from './transfer.js';
