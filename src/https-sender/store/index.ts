/** Storage for a single-node HTTPS sender: keeps source topics, replication links and offsets in memory or on disk. */
export { openSenderStore, SenderStore, type StoredRegistry, takeSenderStore } from './sender-store.js';
export { checkRecord, type StoredTopics, type TopicRecord } from './topics.js';
