/** The inventory of a move: each thing that its source has, and whether the destination has it too. */
export * from './clients.js';
export * from './items.js';
