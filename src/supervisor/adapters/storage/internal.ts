/** What a migration needs to fill a new storage. It is not published. */
export { checkName, isName, MAX_NAME_BYTES } from './format.js';
export { type Import, type ImportedSegment, type ImportedTopic, importOf, UNFINISHED } from './imports.js';
