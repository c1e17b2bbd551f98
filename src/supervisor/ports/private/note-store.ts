import type { CursorRecord, SourceNotes } from '../../core/replication/index.js';

/** Stores the notes of one direction on its source. */
export interface NoteStore {
  load(): Promise<SourceNotes>;
  /** Returns the notes without a request. They are at least as new as the last `load`, or absent. */
  known?(): SourceNotes;
  write(segmentId: number, record: CursorRecord, before: CursorRecord, isShared?: boolean): Promise<void>;
}
