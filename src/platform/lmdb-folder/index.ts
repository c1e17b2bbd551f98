/** The one place that writes to LMDB. The storage and the HTTPS sender keep their folders through it. */
export { checkFile, preparedFolder } from './files.js';
export { type Folder, type FolderPlan, openFolder } from './folder.js';
export type { Table } from './table.js';
export { CommitFailure } from './write-loop.js';
