/** How a cluster deletes batches and segments. */
import type { SourcePosition } from '../../../../src/modules/dedup-keys/index.js';
import { isAfter } from '../../../../src/modules/entry/index.js';
import type { MemoryBatch } from '../memory-store.js';
import type { Host } from './host.js';
import { messagesIn, TOPIC } from './messages.js';
import type { World } from './world.js';

/** Deletes what the replication allows and the consumers have had. In a harsh course, the consumers do not count. */
export function retain(world: World, host: Host): void {
  const { site, replication } = host;
  const batchesOf = (segmentId: number) => site.store.batches(TOPIC, segmentId);
  for (const segmentId of site.layout?.segments.keys() ?? []) {
    const upTo = replication?.deletableUpTo({ name: TOPIC, generation: 0 }, segmentId);
    if (upTo === undefined) continue;
    const batches = batchesOf(segmentId);
    const kept = batches.findIndex((one) => isAfter(one.position, upTo) || !isConsumed(world, host, segmentId, one));
    trim(world, host, segmentId, (kept < 0 ? batches : batches.slice(0, kept)).at(-1)?.position);
  }
  if (world.layouts !== 'changing') return;
  const pruning = replication?.pruneSegments(TOPIC, ({ segmentId }) => {
    const batches = batchesOf(segmentId);
    if (!batches.every((batch) => isConsumed(world, host, segmentId, batch))) return false;
    noteDeletion(world, host, batches);
    return true;
  });
  world.mayFail(
    pruning?.then((ids) => {
      if (ids.length > 0) world.tell(`${host.name} has pruned the segments ${ids}`);
      world.count('pruned segments', ids.length);
    }),
  );
}

/** Deletes batches as a limit of age or size does. */
export function deleteEarly(world: World, host: Host): void {
  const { dice } = world;
  const segmentId = dice.pick([...(host.site.layout?.segments.keys() ?? [])]);
  if (segmentId === undefined) return;
  trim(world, host, segmentId, dice.pick(host.site.store.batches(TOPIC, segmentId))?.position);
}

function isConsumed(world: World, host: Host, segmentId: number, { position, data }: MemoryBatch<string>): boolean {
  if (world.kind === 'harsh') return true;
  return world.consumers.every(({ followers, progress }) => {
    if (world.has('follow')) return !isAfter(position, followers.get(host)?.positions.get(segmentId));
    return messagesIn(world.messages, [data]).every((message) => progress.had.has(message));
  });
}

function trim(world: World, host: Host, segmentId: number, upTo: SourcePosition | undefined): void {
  const { site } = host;
  if (upTo === undefined) return;
  const deleted = site.store.batches(TOPIC, segmentId).filter(({ position }) => !isAfter(position, upTo));
  noteDeletion(world, host, deleted);
  site.store.trim(TOPIC, upTo, segmentId);
  world.tell(`${site.name} deletes ${deleted.map(({ data }) => data).join(' ')} in ${segmentId}`);
  world.count('deleted batches', deleted.length);
}

function noteDeletion(
  { messages }: World,
  { site, links, replication }: Host,
  batches: readonly MemoryBatch<string>[],
): void {
  const all = batches.map(({ data }) => data);
  for (const message of messagesIn(messages, all)) site.everDeleted.add(message);
  // A peer is not owed the batches that are deleted before its join has ended.
  const started = replication?.status().peers.filter(({ state }) => state !== 'starting') ?? [];
  const unjoined = links.filter(({ peer, state }) => state !== 'in' || !started.some((one) => one.peer === peer.name));
  const own = batches.filter(({ isCopy }) => !isCopy).map(({ data }) => data);
  for (const message of messagesIn(messages, own)) {
    message.isDeletedAtOrigin = true;
    for (const { peer } of unjoined) message.leftOutFor.add(peer.name);
  }
}
