/** The decisions about classic topics. Like `core`, they read no clock, random source, network or disk. */

export * from './audit-removal.js';
export { whyDropped } from './dropped-backlog.js';
export { type LinkPrice, linkPrice, type PricedTopic, type TopicTraffic } from './link-price.js';
export * from './recovery-point/index.js';
export * from './repair/index.js';
export * from './sync/index.js';
