/** The one place that opens LMDB. The storage, the old store and the HTTPS sender keep their folders through it. */
export { preparedFolder } from './files.js';
export { type Folder, type FolderPlan, openFolder } from './folder.js';
export type { Table } from './table.js';
export { CommitFailure } from './write-loop.js';
