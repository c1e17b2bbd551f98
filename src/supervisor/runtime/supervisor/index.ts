/**
 * Replicates many topics between many clusters for a long time: finds the topics, starts and restarts their replicators, competes
 * for the leadership of each cluster, and forgets the topics that are gone.
 */

export { CREATION_RIGHTS } from '../../core/topic-creation/index.js';
export type { Context } from './context.js';
export { explainCreation } from './creation-obstacles.js';
export type { Job, JobKind, JobOwner, PortWithJob } from './job.js';
export { createSupervisor } from './supervisor.js';
export type * from './types.js';
