/** Gives each topic the same segments and buckets on all clusters, changes layouts on request, and prunes sealed segments. */
export { Layouts } from './layouts.js';
export type { LayoutsClock, LayoutsOptions } from './options.js';
