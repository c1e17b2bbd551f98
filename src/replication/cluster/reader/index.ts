/** Reads a topic for a consumer, on any cluster. */
export { type Gap, type ReadTopicOptions, readTopic, type TopicPage } from './read-topic.js';
export type { ReaderOptions } from './source.js';
export { joinTokens } from './token.js';
export { type TokenAtOptions, tokenAt } from './token-at.js';
export { SegmentWalk, type Visitor } from './walk.js';
