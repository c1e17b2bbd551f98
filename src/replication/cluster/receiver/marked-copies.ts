/** Keeps a store that does not mark its copies from sending each message back and forth for ever. */
import type { SourcePosition } from '../../../modules/entry/index.js';
import { IsthmusError, show } from '../../../modules/errors.js';
import { nextPosition } from '../../send-queue/index.js';
import { ONE_BATCH, readSegment } from '../records.js';
import type { TopicReads, TopicWrites } from '../store.js';

const RECENT_BATCHES = { maxBatches: 100, maxBytes: 2 ** 20 };
const RECENT_MS = 100;
const ALONE_MS = 400;

/** The stores that have returned a copy with its mark. */
const MARKING = new WeakSet<object>();

/**
 * The first job with copies runs alone, for a short time. Otherwise each topic of the first requests would make the check below,
 * which takes several calls of the store.
 */
export class FirstJobAlone {
  #end: Promise<unknown> | undefined;

  /** Without `sleep`, no job waits. */
  constructor(private readonly sleep: ((ms: number) => Promise<unknown>) | undefined) {}

  async run<Result>(job: () => Promise<Result>): Promise<Result> {
    if (this.#end !== undefined) return this.#end.then(job);
    const result = job();
    this.#end = Promise.race([Promise.allSettled([result]), this.sleep?.(ALONE_MS)]);
    return result;
  }
}

interface FirstCopy<Data> {
  readonly store: object;
  readonly topic: TopicWrites<Data>;
  readonly segmentId: number;
  readonly tag: string | undefined;
}

/**
 * Runs `append`, and throws if its first copy comes back as a batch of a local producer, or without its tag. It never reads a whole segment to
 * find that copy.
 */
export async function checkMarked<Data>(
  { store, topic, segmentId, tag }: FirstCopy<Data>,
  nowMs: number,
  append: () => Promise<unknown>,
): Promise<void> {
  if (MARKING.has(store)) {
    await append();
    return;
  }
  const end = await likelyEndOf(topic, segmentId, nowMs);
  const next = async () => (await readSegment(topic, segmentId, end, ONE_BATCH)).batches[0];
  const isEnd = (await next()) === undefined;
  await append();
  const copy = isEnd ? await next() : undefined;
  if (copy?.isCopy === true && tag && copy.tag !== tag) {
    const rule = `must be ${show(tag)}, as append has got it, because the store has keepsTags`;
    throw new IsthmusError('invalidState', `read returns the tag ${show(copy.tag)} for a copy: ${rule}`);
  }
  if (copy?.isCopy === true) MARKING.add(store);
  if (copy?.isCopy === false) {
    const rule = 'must be true, or the clusters would send it back and forth for ever';
    throw new IsthmusError('invalidState', `read returns isCopy: false for a batch from append: ${rule}`);
  }
}

/** Positions begin with the time, so only a few batches follow a position of the recent past. */
async function likelyEndOf<Data>(
  topic: TopicReads<Data>,
  segmentId: number,
  nowMs: number,
): Promise<SourcePosition | undefined> {
  if (topic.lastPosition !== undefined) return (await topic.lastPosition(segmentId)) ?? undefined;
  const recent = nextPosition(undefined, Math.max(0, nowMs - RECENT_MS));
  const { batches } = await readSegment(topic, segmentId, recent, RECENT_BATCHES);
  return batches.at(-1)?.position ?? recent;
}
