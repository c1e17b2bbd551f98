/** Deletes old batches in small transactions. A run goes only when all its batches may go. */
import { checkFunction, checkFunctions, checkInteger, refuseArgument } from '../../modules/errors.js';
import type { ClusterStore, TopicId } from '../index.js';
import type { Database, Trim } from './database.js';
import { checkFields, checkTopic } from './input.js';
import { AFTER_ALL, BEFORE_ALL, numberOf, PER_MS } from './positions.js';
import type { RetentionOptions } from './types.js';

const LOGS_PER_STATEMENT = 500;
const ONE_BATCH = { maxBatches: 1, maxBytes: 0, ignoresCopyData: true };

export async function deleteOldBatches(
  database: Database,
  store: Pick<ClusterStore<Uint8Array>, 'topic'>,
  options: RetentionOptions,
): Promise<number> {
  checkOptions(options);
  const { replication, keepMs } = options;
  const isMeant = (name: string): boolean => (options.topic ?? name) === name;
  const oldUpTo = Math.max(BEFORE_ALL, (await database.now()) - keepMs * PER_MS);
  const trims: Trim[] = [];
  for (const { logId, topic, segmentId } of await database.oldLogs(oldUpTo)) {
    if (topic === null || !isMeant(topic.name)) continue;
    const upTo = Math.min(oldUpTo, await freeUpTo(options, topic, segmentId));
    if (upTo !== BEFORE_ALL) trims.push({ logId, upTo });
  }
  const batches = await trimAll(database, trims);
  if (replication !== 'none') {
    const names = (await database.listLaidOut()).filter(isMeant);
    await Promise.all(names.map((name) => pruneEmptySegments(store, replication, name)));
  }
  await sweep(database);
  return batches;
}

/** Deletes the batches of deleted topics and segments. Their deletion has only detached their logs, because a log can be of any size. */
export async function sweep(database: Database): Promise<void> {
  const detached = await database.oldLogs(BEFORE_ALL);
  const trims = detached.map(({ logId }) => ({ logId, upTo: AFTER_ALL }));
  await trimAll(database, trims);
}

/** Neither a peer nor a consumer needs the batches up to this position. */
async function freeUpTo(options: RetentionOptions, topic: TopicId, segmentId: number): Promise<number> {
  const { replication } = options;
  const copied = replication === 'none' ? AFTER_ALL : numberOf(replication.deletableUpTo(topic, segmentId));
  if (copied === BEFORE_ALL || options.consumedUpTo === undefined) return copied;
  return Math.min(copied, numberOf(await options.consumedUpTo(topic, segmentId)));
}

async function trimAll(database: Database, trims: readonly Trim[]): Promise<number> {
  let batches = 0;
  for (let start = 0; start < trims.length;) {
    const trimmed = await database.trim(trims.slice(start, start + LOGS_PER_STATEMENT));
    batches += trimmed.batches;
    start += trimmed.finished;
  }
  return batches;
}

async function pruneEmptySegments(
  store: Pick<ClusterStore<Uint8Array>, 'topic'>,
  replication: Exclude<RetentionOptions['replication'], 'none'>,
  name: string,
): Promise<void> {
  const reads = store.topic(name);
  const layout = (await reads.facts())?.layout;
  if (layout === undefined || layout.segments.size === layout.active.length) return;
  await replication.pruneSegments(name, async ({ segmentId }) => {
    const { batches } = await reads.read(segmentId, undefined, ONE_BATCH);
    return batches.length === 0;
  });
}

function checkOptions(options: RetentionOptions): void {
  checkFields(options, ['replication', 'keepMs', 'consumedUpTo', 'topic']);
  const { replication, keepMs, consumedUpTo, topic } = options;
  if (replication !== 'none') {
    if (typeof replication !== 'object') {
      refuseArgument('options.replication', replication, 'the result of replicateCluster, or "none"');
    }
    checkFunctions('options.replication', replication, 'deletableUpTo', 'pruneSegments');
  }
  checkInteger('options.keepMs', keepMs);
  if (consumedUpTo !== undefined) checkFunction('options.consumedUpTo', consumedUpTo);
  if (topic !== undefined) checkTopic(topic);
}
