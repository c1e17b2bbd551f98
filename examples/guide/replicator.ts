import { setTimeout as sleep } from 'node:timers/promises';
import type { Codecs, EntrySource, RemoteTopic, Segment, Send, SendResult, SourcePosition } from 'isthmus';
import type { Entry, Rectangle, RemoteLayout, SourceSegment } from 'isthmus/core';
import { choosePath, comparePositions, inspectBatch, parseEntry, rebatch, restamp } from 'isthmus/core';

export interface Link {
  readonly source: EntrySource;
  readonly remote: RemoteTopic;
  readonly codecs: Codecs;
  readonly signal: AbortSignal;
  readonly onError: (error: unknown) => void;
}

/** Replicates every segment after its parents, until the signal aborts. */
export async function replicate(link: Link): Promise<void> {
  const runs = new Map<number, Promise<void>>();
  const run = async (segment: Segment) => {
    await Promise.all(segment.parentIds.map((id) => runs.get(id)));
    while (!link.signal.aborted) {
      try {
        return await copySegment(link, segment);
      } catch (error) {
        if (!link.signal.aborted) link.onError(error);
        await sleep(50);
      }
    }
  };
  try {
    for await (const { segments } of link.source.layouts(link.signal)) {
      const added = [...segments.values()].filter(({ segmentId }) => !runs.has(segmentId));
      for (const segment of added.sort((a, b) => a.segmentId - b.segmentId)) runs.set(segment.segmentId, run(segment));
    }
  } catch (error) {
    if (!link.signal.aborted) throw error;
  }
  await Promise.all(runs.values());
}

/** Copies a segment from its acknowledged position to its end. Rejects at the first send that the remote does not confirm. */
async function copySegment(link: Link, segment: Segment): Promise<void> {
  const { source, remote, signal } = link;
  const { segmentId, range } = segment;
  const from = { segmentId, range, legacy: false, segmentHash: source.segmentHash };
  const { layout, doneOf } = await askRemote(link, segment);
  const lanes = new Map<number, Awaited<ReturnType<typeof openLane>>>();
  /** For each incomplete chunked message: the position before its first chunk. */
  const incomplete = new Map<string, SourcePosition | null>();
  try {
    for (let after = await source.acknowledged(segmentId); ; ) {
      const { entries, ended } = await source.read(segmentId, after, { maxEntries: 100, maxBytes: 1e6, signal });
      for (const { position, bytes } of entries) {
        const entry = parseEntry(bytes);
        const { chunk } = entry.metadata;
        if (chunk?.chunkId === 0) incomplete.set(chunk.uuid, after ?? null);
        if (chunk !== undefined && chunk.chunkId === chunk.numChunks - 1) incomplete.delete(chunk.uuid);
        const [completeTo] = incomplete.values();
        for (const { segmentId: to, ...copy } of copiesOf(link, entry, position, from, layout, doneOf(position))) {
          const lane = lanes.get(to) ?? (await openLane(remote, segment, to));
          lanes.set(to, lane);
          const { type } = await lane.send({ ...copy, completeTo, sourceRange: range });
          if (type !== 'stored' && type !== 'duplicate') throw new Error(`remote segment ${to} answers ${type}`);
        }
        after = position;
      }
      if (after !== undefined && (ended || incomplete.size === 0)) await source.acknowledge(segmentId, after);
      if (ended) return;
    }
  } finally {
    await Promise.all(Array.from(lanes.values(), ({ producer }) => producer.close()));
  }
}

/** Returns the remote's layout, and a function that says which messages of an entry its segments already have. */
async function askRemote({ remote, signal }: Link, source: Segment) {
  for await (const layout of remote.layouts(signal)) {
    const known: { readonly range: Segment['range']; readonly watermark: SourcePosition }[] = [];
    for (const { segmentId, range } of layout.segments.values()) {
      const answer = await remote.watermark(source, segmentId);
      if (answer.type !== 'known' && answer.type !== 'pruned') throw new Error(answer.reason);
      if (answer.type === 'pruned') continue;
      if (answer.watermark) known.push({ range, watermark: answer.watermark });
      known.push(...(answer.floors ?? []).filter(({ incomplete }) => incomplete === undefined));
    }
    const doneOf = (position: SourcePosition): Rectangle[] =>
      known.flatMap(({ range, watermark: { part = 0xffff, ...last } }) => {
        const order = comparePositions(position, last);
        return order > 0 ? [] : [{ range, buckets: { start: 0, end: order < 0 ? 0xffff : part } }];
      });
    return { layout, doneOf };
  }
  throw new Error('the remote has no layout');
}

/** Returns what the remote must store of one entry, in the order of sending. */
function copiesOf(
  { source, remote, codecs }: Link,
  entry: Entry,
  position: SourcePosition,
  from: SourceSegment,
  layout: RemoteLayout,
  done: readonly Rectangle[],
): readonly (Send & { readonly segmentId: number })[] {
  const stamp = { replicatedFrom: source.cluster, sourcePosition: position };
  let path = choosePath(entry, from, layout, { done });
  // If the metadata of a batch shows no keys, its messages can still have some. So open the batch and look.
  if (path.kind === 'inspect') path = inspectBatch(entry, from, layout, { codecs });
  if (path.kind === 'skip') return [];
  if (path.kind === 'hold') throw new Error(`an entry can be neither sent nor opened: ${path.reason}`);
  if (path.kind === 'rebatch')
    return rebatch(entry, from, layout, { codecs, stamp, done, maxEntryBytes: remote.maxEntryBytes });
  return [
    { segmentId: path.segmentId, position, lowestHash: entry.metadata.stamp?.min, buffers: restamp(entry, stamp) },
  ];
}

/** Opens a producer on a remote segment. It has one send in flight at a time. */
async function openLane(remote: RemoteTopic, source: Segment, segmentId: number) {
  let answer: (result: SendResult) => void = () => undefined;
  const opened = await remote.open(source, segmentId, (result) => answer(result));
  if (opened.type !== 'opened') throw new Error(`remote segment ${segmentId} answers ${opened.type}`);
  const { producer } = opened;
  const send = (copy: Send) =>
    new Promise<SendResult>((resolve) => {
      answer = resolve;
      producer.send(copy);
    });
  return { producer, send };
}
