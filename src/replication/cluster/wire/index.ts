/** The request between clusters, and its response: jobs for many topics, and one answer for each job. */
export * from './answers.js';
export * from './creation.js';
export type * from './jobs.js';
export * from './positions.js';
export * from './request.js';
export * from './response-room.js';
export * from './runs.js';
