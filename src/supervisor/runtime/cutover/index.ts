/** Ends a move: lets producers and consumers continue on its destination, or takes that back. */
export { cutOver, cutOverGroup, type MemberResult } from './cutover.js';
export type { GroupOptions } from './group-run.js';
export { GroupFailure, isUnfinished, listed, onAll } from './members.js';
export type * from './types.js';
export { restartAdvice, undoCutover, undoGroup } from './undo.js';
