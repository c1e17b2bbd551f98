/** Sends exactly those messages again that a comparison has found missing or changed on the destination. */

import { copiedUuid, countMessages, joinBuffers, parseEntry } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import { choosePath, partitionerOf, type Rectangle } from '../../../modules/fit-checks/internal.js';
import { isLegacy, type Layout, type Segment } from '../../../modules/layout/index.js';
import { rebatch } from '../../../modules/re-batcher/index.js';
import { pollUntil } from '../../../platform/index.js';
import type { Difference } from '../../core/comparison/index.js';
import { type PlannedSend, planSends } from '../../core/replication/index.js';
import type { RepairPorts } from '../../ports/index.js';
import type { ComparedPorts, CompareOptions, DifferingEntry } from './compare.js';

/** How long a repair waits for the segments that replace a sealed one. */
const LAYOUT_WAIT = { intervalMs: 250, timeoutMs: 30_000 };

export class Repair {
  /** Number of messages that the destination has stored. */
  sent = 0;
  /** The chunks that are missing on the destination, by the large message to which they belong. */
  private readonly chunks = new Map<string, DifferingEntry[]>();
  private layout: Layout | undefined;

  constructor(
    private readonly ports: ComparedPorts & { readonly repair: RepairPorts },
    private readonly options: CompareOptions & { readonly onSent?: ((messages: number) => void) | undefined },
    private readonly sourceLayout: Layout,
    private readonly onFailure: (difference: Difference, reason: string) => void,
  ) {}

  /** Sends the missing and changed messages of an entry. Chunks wait until their message is complete. */
  async add(entry: DifferingEntry): Promise<void> {
    if (entry.difference.indexes?.length === 0) return;
    const { chunk } = parseEntry(entry.stored.bytes).metadata;
    if (chunk === undefined) return this.send([entry]);
    const key = `${entry.segment.segmentId} ${chunk.uuid}`;
    const chunks = [...(this.chunks.get(key) ?? []), entry];
    this.chunks.set(key, chunks);
    if (chunks.length < chunk.numChunks) return;
    this.chunks.delete(key);
    await this.send(chunks);
  }

  /** Reports an error for each partly missing chunked message. A message is resent only if all its chunks are missing. */
  end(): void {
    for (const { difference } of [...this.chunks.values()].flat()) {
      this.onFailure(difference, 'it is a chunk of a message whose other chunks are not missing');
    }
  }

  /** Sends one entry, or all chunks of a message. */
  private async send(entries: readonly DifferingEntry[]): Promise<void> {
    const done: Rectangle[] = [];
    try {
      while (!(await this.trySend(entries, done))) await this.awaitNewLayout();
    } catch (error) {
      for (const { difference } of entries) this.onFailure(difference, messageOf(error));
    }
  }

  /** Returns false if a segment was sealed. Adds the parts that were stored to `done`. */
  private async trySend(entries: readonly DifferingEntry[], done: Rectangle[]): Promise<boolean> {
    this.layout ??= await this.ports.destination.layout();
    const { layout } = this;
    // Whole entries count only at the end, because all chunks of a message are sent again after a seal.
    let whole = 0;
    for (const entry of entries) {
      for (const send of await this.plan(entry, layout, done)) {
        const segment = layout.segments.get(send.segmentId) as Segment;
        const result = await this.ports.repair.append(segment, { ...send, previous: undefined });
        if (result.type === 'sealed') return false;
        if (result.type !== 'stored') throw new Error('reason' in result ? result.reason : result.type);
        const messages = countMessages(joinBuffers(send.buffers));
        if (send.rectangle === undefined) whole += messages;
        else {
          done.push(send.rectangle);
          this.count(messages);
        }
      }
    }
    this.count(whole);
    return true;
  }

  private count(messages: number): void {
    this.sent += messages;
    this.options.onSent?.(messages);
  }

  private async awaitNewLayout(): Promise<void> {
    const { clock, signal } = this.options;
    const epoch = this.layout?.epoch;
    const isNew = async () => {
      this.layout = await this.ports.destination.layout();
      return this.layout.epoch !== epoch;
    };
    if (!(await pollUntil(clock, isNew, { ...LAYOUT_WAIT, signal })))
      throw new Error('its segment accepts no messages');
  }

  private async plan(
    { segment, stored: { bytes, position }, difference: { indexes = [] } }: DifferingEntry,
    { epoch, active }: Layout,
    done: readonly Rectangle[],
  ): Promise<readonly PlannedSend[]> {
    const { source: from, destination: to, repair, move } = this.ports;
    const { codecs } = this.options;
    const entry = parseEntry(bytes);
    const { schemaVersion: version, replicateTo, numMessagesInBatch = 1, chunk } = entry.metadata;
    const schema = version === undefined ? undefined : await repair.schemas?.translate(version);
    if (schema !== undefined && schema.type !== 'translated') throw new Error(schema.reason);
    const schemaVersion = schema?.version;
    const maxEntryBytes = await repair.maxEntryBytes();
    const { segmentId, range } = segment;
    const source = { segmentId, range, legacy: isLegacy(segment), segmentHash: from.segmentHash };
    // The comparison has decided that the entry belongs on the destination, under whichever name its producer has listed.
    const partitioner = move && partitionerOf(this.sourceLayout, { active }, move);
    const remote = { cluster: replicateTo[0] ?? to.cluster, epoch, active, partitioner };
    if (indexes.length < numMessagesInBatch) {
      const stamp = {
        replicatedFrom: from.cluster,
        sourcePosition: position,
        schemaVersion,
        isSentAgain: true,
        usesMovedPosition: move?.usesMovedPosition,
      };
      return rebatch(entry, source, remote, { codecs, stamp, done, only: new Set(indexes), maxEntryBytes });
    }
    const path = choosePath(entry, source, remote, { done, move });
    if (path.kind === 'skip' || path.kind === 'hold') throw new Error(path.reason);
    const plan = planSends({
      ...{ entry, position, path, source, sourceCluster: from.cluster, remote, done, isSentAgain: true },
      ...{ maxEntryBytes, options: { codecs, move }, schemaVersion },
      chunkUuid: chunk && copiedUuid(chunk.uuid, from.cluster, segmentId),
    });
    if (plan.kind === 'hold') throw new Error(plan.message);
    return plan.sends;
  }
}
