/**
 * Topics in the memory of this process, for tests and examples. They are the shortest example of what an application must
 * implement to replicate its own topics.
 *
 * @packageDocumentation
 */
export { MemoryPeers } from './peers.js';
export type { MemoryRemoteOptions } from './remote.js';
export { memoryStorage } from './storage.js';
export { MemoryTopic, type MemoryTopicOptions } from './topic.js';
