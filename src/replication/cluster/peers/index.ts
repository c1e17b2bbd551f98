/** The peers of a cluster: who they are, where they start, their pauses and their counts, all in the stored record of the cluster. */
export { SCAN_LIMIT } from './bounds.js';
export { withHeartbeats } from './heartbeat.js';
export { type Membership, Peers, type PeersStatus } from './peers.js';
export { SenderNotes } from './sender-notes.js';
export { checkOwner, type OtherSender } from './state.js';
