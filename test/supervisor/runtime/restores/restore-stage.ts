/** A source and a remote, in memory and in virtual time. The key of a message is its hash. */
import { createLayout, createReplicator, type RemoteTopic, type Replicator, writeEntries } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { mergeSegments, parseEntry, pruneSegment, splitSegment } from 'isthmus/core';
import { onTestFinished } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { Process, type ProcessHost } from '../../../../src/testing/simulator/process.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';

/** The keys that go to the first and to the second of the remote's two segments. */
export const LOW = 0;
export const HIGH = 0xffff;

export type Keeper = 'source' | 'remote' | 'own store';

const segmentHash = (key: Uint8Array) => Number(Buffer.from(key));
const topicOf = (cluster: string, segments: number) =>
  new MemoryTopic({ cluster, layout: createLayout({ segments, nowMs: 1 }) });

export class RestoreStage {
  readonly source = topicOf('a', 1);
  readonly remote = topicOf('b', 2);
  readonly port: RemoteTopic;
  /** The sides of the restores that any replicator has reported. */
  readonly reports: string[] = [];
  readonly keeper: MemoryTopic;
  private readonly timeline = new Timeline(true);
  private readonly host = { clock: this.timeline.clock, nowMs: () => this.timeline.clock.nowMs };
  private readonly clock = new Process(this.host as ProcessHost, 1).clock;
  /** The messages of the segments that the remote has pruned. */
  private consumed: readonly number[] = [];
  replicator: Replicator | undefined;
  private written = 0;

  constructor(keeper: Keeper = 'own store', dedup: 'window' | 'readBack' = 'window') {
    this.port = this.remote.remote('a', { dedup });
    this.keeper = keeper === 'own store' ? topicOf('c', 1) : this[keeper];
  }

  start(overrides: Partial<RemoteTopic> = {}, create = createReplicator): void {
    const source = { ...this.source.source('b'), segmentHash };
    const remote = { ...this.port, ...overrides };
    const replicator = create({ source, remote, cursors: this.keeper.cursors('b'), clock: this.clock }, { codecs: {} });
    onTestFinished(() => void replicator.stop());
    void this.listen(replicator);
    replicator.start();
    this.replicator = replicator;
  }

  /** Overrides for `start`: the remote does not return `last`, as a host's own remote may. */
  readonly withoutLast: Partial<RemoteTopic> = {
    watermark: async (...call) => {
      const answer = await this.port.watermark(...call);
      if (answer.type !== 'known') return answer;
      return { ...answer, last: undefined };
    },
  };

  private async listen(replicator: Replicator): Promise<void> {
    for await (const event of replicator) if (event.type === 'wentBack') this.reports.push(event.side);
  }

  get losses() {
    return this.replicator?.status().losses ?? [];
  }

  async stop(): Promise<void> {
    await Promise.all([this.replicator?.stop(), this.timeline.advance(1_000)]);
  }

  /** Writes a message for each key, and gives a replicator time to send it. The messages are numbered from 0. */
  async write(...keys: number[]): Promise<void> {
    for (const key of keys) {
      const message = { partitionKey: String(key), payload: Buffer.from(String(this.written++)) };
      const options = { producerName: 'p', publishTimeMs: this.clock.now(), segmentHash };
      for (const { segmentId, buffers } of writeEntries(this.source.layout, [message], options))
        this.source.append(segmentId, buffers);
    }
    await this.timeline.advance(3_000);
  }

  /** Writes one entry with a message for each key. `arrivals` cannot read its copies. */
  async writeBatch(...keys: number[]): Promise<void> {
    const messages = keys.map((key) => ({ partitionKey: String(key), payload: Buffer.from(String(this.written++)) }));
    const options = { producerName: 'p', publishTimeMs: this.clock.now(), segmentHash };
    for (const { segmentId, buffers } of writeEntries(this.source.layout, messages, options))
      this.source.append(segmentId, buffers);
    await this.write();
  }

  /** Writes one of the two chunks of a message with the key `LOW`. Each chunk gets a number of its own. */
  async writeChunk(chunkId: 0 | 1, uuid = 'large'): Promise<void> {
    const chunk = { uuid, chunkId, numChunks: 2, totalSize: 2 };
    const outer = { producerName: 'p', publishTimeMs: this.clock.now(), sequenceId: 0n, partitionKey: `${LOW}`, chunk };
    this.source.append(this.source.route(LOW).segmentId, encodeMessage(Buffer.from(String(this.written++)), { outer }));
    await this.write();
  }

  /** Writes a message with the key `LOW` and a given publish time. */
  async writeAt(publishTimeMs: number): Promise<void> {
    const outer = { producerName: 'p', publishTimeMs, sequenceId: 0n, partitionKey: `${LOW}` };
    this.source.append(0, encodeMessage(Buffer.from(String(this.written++)), { outer }));
    await this.write();
  }

  /** Stores the copy of the last message, like a replicator that then dies before it has written its cursor. */
  async copyLast(segmentId: number): Promise<void> {
    const entry = this.source.entries(0).at(-1);
    const stored = Promise.withResolvers<unknown>();
    const opened = await this.port.open({ segmentId: 0, createdAtMs: 1 }, segmentId, stored.resolve);
    if (entry === undefined || opened.type !== 'opened') throw new Error('the message cannot be copied');
    opened.producer.send({
      position: entry.position,
      previous: undefined,
      buffers: { head: entry.bytes, payload: new Uint8Array() },
    });
    await stored.promise;
    await opened.producer.close();
  }

  /** Gives all checks their time. */
  settle(): Promise<void> {
    return this.timeline.advance(150_000);
  }

  /** Returns the function that restores the backup. */
  backUp(side: 'source' | 'remote'): () => void {
    const restore = this[side].backUp();
    const { consumed } = this;
    return () => {
      restore();
      if (side === 'remote') this.consumed = consumed;
    };
  }

  split(segmentId: number, side: 'source' | 'remote' = 'remote'): void {
    this[side].change((layout) => splitSegment(layout, segmentId, { nowMs: this.clock.now() }));
  }

  merge(left: number, right: number): void {
    this.remote.change((layout) => mergeSegments(layout, left, right, { nowMs: this.clock.now() }));
  }

  prune(): void {
    for (const { segmentId, state } of this.remote.layout.segments.values()) {
      if (state === 'active') continue;
      this.consumed = [...this.consumed, ...this.storedIn(segmentId)];
      this.remote.change((layout) => pruneSegment(layout, segmentId));
    }
  }

  /** The numbers of all messages that the remote has got, ascending. */
  get copies(): number[] {
    return this.arrivals.sort((x, y) => x - y);
  }

  /** The same numbers by segment, each in the order of arrival. */
  get arrivals(): number[] {
    const stored = [...this.remote.layout.segments.keys()].flatMap((id) => this.storedIn(id));
    return [...this.consumed, ...stored];
  }

  private storedIn(segmentId: number): number[] {
    const entries = this.remote.entries(segmentId).map(({ bytes }) => parseEntry(bytes));
    const messages = entries.filter(({ metadata }) => metadata.markerType === undefined);
    return messages.map(({ payload }) => Number(Buffer.from(payload)));
  }
}

/** Replicates the messages 0 to 5. The older backup has 0 and 1, and the other backup also has 2 and 3. */
export async function backUpBoth(stage: RestoreStage, older: 'source' | 'remote' = 'remote') {
  await stage.write(LOW, HIGH);
  const first = stage.backUp(older);
  await stage.write(LOW, HIGH);
  const second = stage.backUp(older === 'source' ? 'remote' : 'source');
  await stage.write(LOW, HIGH);
  return older === 'source' ? { source: first, remote: second } : { remote: first, source: second };
}
