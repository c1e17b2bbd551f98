/**
 * Reads a topic once on each cluster, for all its directions. The first entries wait in memory, and the others in a temporary
 * file. Newer entries, those that do not fit, and all other questions go to the cluster.
 */

import { hasReached, type SegmentPlace, type SourcePosition } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import type { Segment } from '../../../modules/layout/index.js';
import { allEnded, type ScratchBlock, ScratchFile } from '../../../platform/index.js';
import { markOf } from '../../core/comparison/index.js';
import type { AuditedTopic, StoredEntry } from '../../ports/index.js';
import type { NamedDirection } from '../../ports/private/index.js';
import type { ComparedPorts } from './compare.js';
import { ReadProgress } from './read-progress.js';
import { TopicReader } from './reader.js';
import type { VerifyOptions } from './verify.js';

const MAX_BYTES = 16 * 2 ** 30;
const MEMORY_BYTES = 8 * 2 ** 20;
const BLOCK_BYTES = 256 * 1_024;

type Options = Pick<VerifyOptions, 'clock' | 'signal' | 'sinceMs' | 'pace' | 'onStep' | 'onProgress' | 'onNote'>;

/** The entries of a segment from its start up to `through`. */
interface Kept {
  readonly blocks: { readonly stored: Buffer | ScratchBlock; readonly last: SourcePosition }[];
  through: SegmentPlace;
}

/** Runs the comparisons of one topic. They get no spool if they have nothing to share. */
export async function withSpool<T>(
  directions: readonly NamedDirection[],
  compare: (spool: Spool | undefined) => Promise<T>,
): Promise<T> {
  const spool = directions.filter(({ as }) => as === undefined).length > 1 ? new Spool() : undefined;
  return compare(spool).finally(() => spool?.close());
}

export class Spool {
  private readonly clusters = new Set<string>();
  private readonly kept = new Map<string, Kept>();
  private file: Promise<ScratchFile> | undefined;
  private isFull = false;
  /** The pages that were given from the spool, and so have cost the clusters nothing. */
  readonly replayed = new WeakSet<readonly StoredEntry[]>();

  constructor(
    private readonly maxBytes = MAX_BYTES,
    private freeMemory = MEMORY_BYTES,
  ) {}

  /** Reads the clusters of a direction that are new, and returns ports that use what was read. */
  async around<Ports extends ComparedPorts>(ports: Ports, options: Options): Promise<Ports> {
    // A comparison that is continued, or covers only recent messages, needs only a part of the topics.
    if (options.sinceMs !== undefined) return ports;
    if (ports.move !== undefined || (await ports.verifyStore?.load()) !== undefined) return ports;
    const { clock, signal, onStep } = options;
    const topics = [ports.source, ports.destination].filter(({ cluster }) => !this.clusters.has(cluster));
    const progress = new ReadProgress(topics, clock, options.onProgress);
    const pace = (page: readonly StoredEntry[]) => progress.add(page).then(() => options.pace?.(page));
    let [done, segments] = [0, 0];
    const fills = topics.map(async (topic) => {
      const reader = new TopicReader(topic, { clock, signal, pace });
      const { layout, ends } = await reader.snapshot();
      segments += layout.segments.size;
      onStep?.({ step: 'both', done, segments });
      const fill = async (segment: Segment) => {
        this.kept.set(keyOf(topic, segment), await this.fill(reader, segment, ends.get(segment.segmentId), options));
        onStep?.({ step: 'both', done: ++done, segments });
        return true;
      };
      await reader.each(layout, fill, () => false);
      this.clusters.add(topic.cluster);
    });
    await allEnded(fills);
    return { ...ports, source: this.spooled(ports.source), destination: this.spooled(ports.destination) };
  }

  async close(): Promise<void> {
    await (await this.file?.catch(() => undefined))?.close();
  }

  private opened(): Promise<ScratchFile> {
    this.file ??= ScratchFile.create(this.maxBytes);
    return this.file;
  }

  private async keep(block: Buffer): Promise<Buffer | ScratchBlock> {
    this.freeMemory -= block.length;
    return this.freeMemory >= 0 ? block : (await this.opened()).append(block);
  }

  private async fill(reader: TopicReader, segment: Segment, end: SegmentPlace, { onNote }: Options): Promise<Kept> {
    const kept: Kept = { blocks: [], through: undefined };
    const page: StoredEntry[] = [];
    let size = 0;
    const flush = async () => {
      const last = page.at(-1)?.position;
      if (last === undefined || this.isFull) return !this.isFull;
      try {
        kept.blocks.push({ stored: await this.keep(blockOf(page.splice(0))), last });
        [kept.through, size] = [last, 0];
      } catch (error) {
        if (!this.isFull)
          onNote?.(
            `each direction reads the rest itself, because the temporary file takes no more: ${messageOf(error)}`,
          );
        this.isFull = true;
      }
      return !this.isFull;
    };
    if (this.isFull) return kept;
    await reader.read(segment, undefined, end, (entry) => {
      page.push(entry);
      size += entry.bytes.length;
      return size < BLOCK_BYTES || flush();
    });
    if (await flush()) kept.through = end;
    return kept;
  }

  private spooled(topic: AuditedTopic): AuditedTopic {
    return {
      cluster: topic.cluster,
      segmentHash: topic.segmentHash,
      layout: () => topic.layout(),
      end: (segment) => topic.end(segment),
      deletedUpTo: (segment) => topic.deletedUpTo(segment),
      ...(topic.deletedPart && { deletedPart: topic.deletedPart.bind(topic) }),
      ...(topic.storedBytes && { storedBytes: topic.storedBytes.bind(topic) }),
      read: (...call) => this.read(topic, ...call),
    };
  }

  private async *read(topic: AuditedTopic, ...[segment, { after, through }, signal]: Parameters<AuditedTopic['read']>) {
    const kept = this.kept.get(keyOf(topic, segment));
    for (const { stored, last } of kept?.blocks ?? []) {
      if (hasReached(after, last)) continue;
      const page = entriesIn(Buffer.isBuffer(stored) ? stored : await (await this.opened()).read(stored));
      const wanted = page.filter(({ position }) => !hasReached(after, position) && hasReached(through, position));
      this.replayed.add(wanted);
      yield wanted;
      if (hasReached(last, through)) return;
    }
    const rest = hasReached(after, kept?.through) ? after : kept?.through;
    if (rest !== 'end' && !hasReached(rest, through)) yield* topic.read(segment, { after: rest, through }, signal);
  }
}

/** The ledger id, the entry id and the size before each entry. V8's serializer needs several times the memory for small entries. */
const HEAD_BYTES = 20;

function blockOf(page: readonly StoredEntry[]): Buffer {
  const block = Buffer.allocUnsafe(page.reduce((sum, { bytes }) => sum + HEAD_BYTES + bytes.length, 0));
  let at = 0;
  for (const { position, bytes } of page) {
    block.writeBigInt64BE(position.ledgerId, at);
    block.writeBigInt64BE(position.entryId, at + 8);
    at = block.writeUInt32BE(bytes.length, at + 16);
    block.set(bytes, at);
    at += bytes.length;
  }
  return block;
}

function entriesIn(block: Buffer): readonly StoredEntry[] {
  const page: StoredEntry[] = [];
  for (let at = 0; at < block.length;) {
    const position = { ledgerId: block.readBigInt64BE(at), entryId: block.readBigInt64BE(at + 8) };
    const size = block.readUInt32BE(at + 16);
    page.push({ position, bytes: new Uint8Array(block.buffer, block.byteOffset + at + HEAD_BYTES, size) });
    at += HEAD_BYTES + size;
  }
  return page;
}

function keyOf({ cluster }: AuditedTopic, segment: Segment): string {
  return `${segment.segmentId} ${markOf(segment).createdAtMs} ${cluster}`;
}
