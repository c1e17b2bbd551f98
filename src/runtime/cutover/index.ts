/** Ends a move: lets producers and consumers continue on its destination, or takes that back. */
export { cutOver } from './cutover.js';
export type * from './types.js';
export { restartAdvice, undoCutover } from './undo.js';
