/** The peers of a cluster: who they are, where they start, their pauses and their counts, all in the stored record of the cluster. */
export { withHeartbeats } from './heartbeat.js';
export { describeMissingRule, ruleWithout } from './missing-rule.js';
export { type Membership, Peers, type PeersStatus } from './peers.js';
export { SenderNotes } from './sender-notes.js';
export { type ClusterState, type OtherSender, parseState } from './state.js';
