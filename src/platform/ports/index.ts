/** The sources of time and of random numbers, which tests replace. */
export type * from './clock.js';
export type { PostgresPool } from './postgres-pool.js';
export type * from './random.js';
