/** Notices a sender that is no peer, and keeps the messages that it needs. */
export { describeForgotten, ForgottenPeers, type ForgottenStatus } from './forgotten-peers.js';
