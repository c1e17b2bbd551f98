/** Finds missing directions, weighs where a direction runs, and writes messages as entries for the segments of a layout. */
export * from './directions.js';
export * from './placement.js';
export * from './write-entries.js';
