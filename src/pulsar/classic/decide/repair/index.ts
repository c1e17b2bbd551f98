/** Decides which missing messages of a classic topic are sent again, and where that would be wrong. */
export * from './consequences.js';
export * from './doubts.js';
export * from './missing-entries.js';
export * from './missing-messages.js';
export * from './refusals.js';
export * from './rejections.js';
