/** The record in which the new folder keeps how far its migration has come. Each step of the migration stores it. */
import { show } from '../../../../modules/errors.js';
import { refuse } from '../checks.js';
import { type HeldFolder, keyOf } from '../tables.js';

export const PROGRESS_KEY = 'migration';

export interface Progress {
  /** The real path of the old folder, for messages. */
  readonly from: string;
  /** The result of `versionOf` for the old folder. */
  readonly version: string;
  readonly cluster: string;
  readonly names: Readonly<Record<string, string>>;
  /** The number of entries that are copied, in the order of the topics and their segments. */
  readonly entries: number;
  readonly isDone: boolean;
}

export function progressIn({ folder }: HeldFolder): Progress | undefined {
  const text = folder.tables.records.get(keyOf(PROGRESS_KEY));
  return text === undefined ? undefined : (JSON.parse(text) as Progress);
}

/** Throws `invalidArgument` if a migration has begun in the folder, and has not ended. */
export function checkWhole(held: HeldFolder): void {
  held.folder.refresh();
  const progress = progressIn(held);
  if (progress === undefined || progress.isDone) return;
  const found = `it has only a part of the topics of ${show(progress.from)}`;
  refuse('storage', held.path, `${found}. Call \`migrateStore\` again, and wait until it resolves`);
}
