/** The names that other folders need beside the published ones. */

export type { PartOptions } from './part.js';
export { type Part, type RebatchOptions, rebatch } from './rebatch.js';
