/** Turns a folder of `openStore` into a new folder of `lmdbStorage`. */
import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve, sep } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { IsthmusError, isRecord, show } from '../../../../modules/errors.js';
import { systemClock, timeOfDay } from '../../../../platform/index.js';
import type { StorageChange } from '../../../ports/index.js';
import { checkName, importOf } from '../../storage/internal.js';
import { refuse } from '../checks.js';
import { type HeldFolder, holdFolder, store } from '../tables.js';
import { renamed, topicsOf } from './names.js';
import { checkClosed, checkedFolder, dataFileOf, reading, versionOf } from './old-folder.js';
import { OldTables } from './old-tables.js';
import { type Progress, progressIn } from './progress.js';
import { planSteps } from './steps.js';

/** The options of `migrateStore`. */
export interface MigrateStoreOptions {
  /** The folder of `openStore`. It is only read. */
  readonly from: string;
  /** The new folder, for `lmdbStorage`. */
  readonly to: string;
  /** The cluster whose topics are copied. A storage has one cluster, so each cluster of the old folder needs a call. */
  readonly cluster: string;
  /** New names of topics and subscriptions, by their old names. A name of more than 200 bytes needs one. */
  readonly names?: Readonly<Record<string, string>>;
}

/** The folder within the new one that `reading` uses. */
const SCRATCH = 'isthmus-migration';

/**
 * Copies the topics of a folder of `openStore` into a new folder for `lmdbStorage`, with their entries, layouts, dedup windows,
 * cursors and subscriptions. The old folder stays as it is, and no program may have it open.
 *
 * `lmdbStorage` refuses the new folder until it is whole. After an interruption, the same call continues. After a success, it does
 * nothing, also if the old folder is gone. Rejects with `invalidArgument` for a wrong folder or name, and with `invalidState` if a
 * folder is in use, or if the old one has changed since the migration began.
 *
 * @example
 * ```ts
 * await migrateStore({ from: 'data/store', to: 'data/east', cluster: 'east' });
 * const broker = await openBroker(await lmdbStorage('data/east'), { cluster: 'east', remotes: ['west'] });
 * ```
 */
export async function migrateStore(options: MigrateStoreOptions): Promise<void> {
  const { from, to, cluster, names } = checkOptions(options);
  // A wrong source leaves no new folder.
  if (!existsSync(dataFileOf(to))) checkClosed(checkedFolder(from));
  const target = await holdFolder(to);
  try {
    target.folder.refresh();
    const stored = progressIn(target);
    if (stored?.isDone && stored.cluster === cluster && !existsSync(dataFileOf(from))) return;
    const old = checkedFolder(from);
    const first = { from: old, version: versionOf(old), cluster, names, entries: 0, isDone: false };
    if (stored === undefined) checkEmpty(target);
    else checkSame(target, stored, first);
    if (stored?.isDone) return;
    if (target.isShared())
      throw stateError('to', target.path, 'it is in use. Stop the storage or the migration that has it open');
    await copy(target, stored === undefined ? first : { ...stored, from: old });
  } finally {
    await target.release();
  }
}

/** Stores nothing until the old folder and all names have passed their checks. */
async function copy(target: HeldFolder, progress: Progress): Promise<void> {
  const { from, cluster, names } = progress;
  const checkUnused = () => {
    checkClosed(from);
    checkSame(target, progress, { ...progress, version: versionOf(from) });
  };
  const commit = (change: StorageChange) => {
    checkUnused();
    return store(target.folder, () => {
      // Another user may have opened the folder after the first checks.
      const stored = progressIn(target);
      if (stored === undefined) checkEmpty(target);
      else checkSame(target, stored, progress);
      if (stored?.isDone) throw stateError('to', target.path, 'another migration has finished it');
      return change;
    });
  };
  checkUnused();
  const last = await reading(from, join(target.path, SCRATCH), async (root) => {
    const tables = new OldTables(from, root);
    const topics = topicsOf(cluster, tables.topics()).map((topic) => tables.read(topic));
    const plan = planSteps(importOf(cluster, renamed(topics, names), timeOfDay(systemClock)), progress);
    for (const step of plan.steps) await commit(step);
    return plan.last;
  });
  await commit(last);
}

function checkOptions(options: MigrateStoreOptions): Required<MigrateStoreOptions> {
  if (!isRecord(options)) refuse('options', options, 'expected `{ from, to, cluster }`');
  const { from, to, cluster, names = {} } = options;
  for (const [what, path] of Object.entries({ from, to }))
    if (typeof path !== 'string' || path === '') refuse(what, path, 'it must be the path of a folder');
  if (join(realPathOf(to), sep).startsWith(join(realPathOf(from), sep)))
    refuse('to', to, `it must be outside the old folder ${show(from)}`);
  if (join(realPathOf(from), sep).startsWith(join(realPathOf(to), sep)))
    refuse('to', to, `it must not contain the old folder ${show(from)}`);
  if (!isRecord(names)) refuse('names', names, 'expected an object with the new name for each old one');
  return { from, to, cluster: checkName('cluster', cluster), names: { ...names } };
}

/** Also for a folder that does not exist yet. */
function realPathOf(given: string): string {
  const path = resolve(given);
  if (existsSync(path)) return realpathSync(path);
  return dirname(path) === path ? path : join(realPathOf(dirname(path)), basename(path));
}

function checkEmpty({ path, folder }: HeldFolder): void {
  const isEmpty = Object.values(folder.tables).every((table) => [...table.getKeys({ limit: 1 })].length === 0);
  if (!isEmpty) refuse('to', path, 'it has the data of another storage. Give the migration a new folder');
}

/** Throws unless `call` is the migration that has begun in the new folder, and the old folder is still the same. */
function checkSame({ path }: HeldFolder, begun: Progress, call: Progress): void {
  if (begun.cluster !== call.cluster)
    refuse('to', path, `it has the topics of cluster ${show(begun.cluster)}. Give each cluster a folder of its own`);
  const remedy = begun.isDone
    ? 'To go on with it as it is, remove this call. Migrate into a new folder only if no program has used this one, because a new one lacks its later messages'
    : 'It has no data of its own. Stop the program that uses `openStore`, delete the new folder, and migrate again';
  if (begun.version !== call.version) {
    const source = begun.from === call.from ? 'which has changed since' : `and ${show(call.from)} has other data`;
    throw stateError('to', path, `it is made from ${show(begun.from)}, ${source}. ${remedy}`);
  }
  if (!begun.isDone && !isDeepStrictEqual(begun.names, call.names))
    refuse(
      'names',
      call.names,
      `the migration has begun with ${show(begun.names)}. Pass those, or delete ${show(path)}`,
    );
}

function stateError(what: string, path: string, rule: string): IsthmusError {
  return new IsthmusError('invalidState', `${what} ${show(path)}: ${rule}`);
}
