/** Searches each segment of one topic for the first message of a local producer. It stores how far it has come, so it reads each copy once. */
import {
  formatSourcePosition,
  isAfter,
  parseSourcePosition,
  type SourcePosition,
} from '../../../modules/entry/index.js';
import { checkVersion, refuseArgument } from '../../../modules/errors.js';
import { inTransaction, layoutOf, readFacts, readRecord, segmentPrefix } from '../records.js';
import type { ClusterStore, TopicFacts, TopicId, TopicReads } from '../store.js';
import { SCAN_LIMIT } from '../topics/index.js';
import { readNext } from '../topics/looks.js';

const VERSION = 1;
/** After its first look, the search stores its position once for so many reads. The next process repeats the others. */
const READS_PER_SAVE = 16;

export interface SegmentSearch {
  /** All batches up to this position are copies. */
  copiesUpTo: SourcePosition | undefined;
  /** `onlyCopies` is final: the segment is sealed, and has been read to its end. */
  result: 'open' | 'ownMessage' | 'onlyCopies';
  /** The reads with copies that the stored position lacks. */
  unsavedReads: number;
}

export class OwnMessageSearch<Data> {
  #facts: TopicFacts | undefined;
  readonly #segments = new Map<number, SegmentSearch>();

  constructor(
    private readonly store: ClusterStore<Data>,
    private readonly name: string,
  ) {}

  get hasOwnMessage(): boolean {
    return this.#segments.values().some(({ result }) => result === 'ownMessage');
  }

  /** About how many calls of the store the next look costs if the topic is quiet. */
  get calls(): number {
    return 1 + [...this.#segments.values()].filter(({ result }) => result === 'open').length;
  }

  of({ generation }: TopicId, segmentId: number): Readonly<SegmentSearch> | undefined {
    return generation === this.#facts?.generation ? this.#segments.get(segmentId) : undefined;
  }

  /** Goes on where the last look has ended. Only one look may run at a time. */
  async look(isCancelled: () => boolean): Promise<void> {
    const topic = this.store.topic(this.name);
    const facts = await readFacts(topic);
    const { segments } = layoutOf(facts);
    if (!facts.exists || !isSameLog(facts, this.#facts)) this.#segments.clear();
    for (const segmentId of this.#segments.keys()) if (!segments.has(segmentId)) this.#segments.delete(segmentId);
    this.#facts = facts;

    for (const { segmentId, state } of facts.exists ? segments.values() : []) {
      const known = this.#segments.get(segmentId);
      const search = known ?? (await loadSearch(topic, facts, segmentId));
      this.#segments.set(segmentId, search);
      while (search.result === 'open' && !isCancelled()) {
        if (await readOn(topic, segmentId, search)) continue;
        if (state === 'sealed') search.result = 'onlyCopies';
        break;
      }
      const isDue = search.unsavedReads >= (known === undefined || search.result !== 'open' ? 1 : READS_PER_SAVE);
      if (isDue && !isCancelled()) await this.#save(facts, segmentId, search);
    }
  }

  async #save(facts: TopicFacts, segmentId: number, search: SegmentSearch): Promise<void> {
    const upTo = search.copiesUpTo && formatSourcePosition(search.copiesUpTo);
    await inTransaction(this.store, this.name, async (topic) => {
      const locked = await readFacts(topic);
      if (!locked.exists || !isSameLog(locked, facts) || !layoutOf(locked).segments.has(segmentId)) return;
      await topic.put(keyOf(segmentId), JSON.stringify({ version: VERSION, generation: facts.generation, upTo }));
    });
    search.unsavedReads = 0;
  }
}

/** In another life, a position that has been passed can belong to another batch. The stored position goes back with the log. */
function isSameLog(facts: TopicFacts, other: TopicFacts | undefined): boolean {
  return facts.generation === other?.generation && facts.life === other.life;
}

function keyOf(segmentId: number): string {
  return `${segmentPrefix(segmentId)}copies`;
}

async function loadSearch<Data>(
  topic: TopicReads<Data>,
  { generation }: TopicFacts,
  segmentId: number,
): Promise<SegmentSearch> {
  const record: { version?: unknown; generation?: unknown; upTo?: string } | undefined = await readRecord(
    topic,
    keyOf(segmentId),
  );
  checkVersion(`the record ${keyOf(segmentId)}`, record?.version, VERSION);
  // A host may have left the record of a deleted topic.
  const upTo = record?.generation === generation ? record.upTo : undefined;
  const copiesUpTo = upTo === undefined ? undefined : parseSourcePosition(upTo);
  return { copiesUpTo, result: 'open', unsavedReads: 0 };
}

/** Returns false at the end of the segment. */
async function readOn<Data>(topic: TopicReads<Data>, segmentId: number, search: SegmentSearch): Promise<boolean> {
  const { batches } = await readNext(topic, segmentId, search.copiesUpTo, SCAN_LIMIT);
  for (const { position, isCopy } of batches) {
    if (!isAfter(position, search.copiesUpTo)) {
      refuseArgument('a position in the result of read', position, 'after the position before it');
    }
    if (!isCopy) {
      search.result = 'ownMessage';
      break;
    }
    search.copiesUpTo = position;
  }
  if (batches[0]?.isCopy) search.unsavedReads++;
  return batches.length > 0;
}
