/** A destination with dedup windows changes its layout and prunes the old segments, while the replicator does not know its copies. */
import { createReplicator, type RemoteTopic } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import {
  createLayout,
  hashKey,
  type Layout,
  mergeSegments,
  parseEntry,
  pruneSegment,
  segmentHash,
  splitSegment,
} from 'isthmus/core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { copiesOverHttp } from '../../../support/copies-over-http.js';
import { OUTER } from '../../../support/rebatch.js';

const keyIn = (half: number) => [...'abcdefgh'].find((key) => segmentHash(hashKey(Buffer.from(key))) >> 15 === half);
const merge = (layout: Layout) => mergeSegments(layout, 0, 1, { nowMs: 2 });
const split = (layout: Layout) => splitSegment(layout, 0, { nowMs: 2 });

class Pair {
  readonly source = new MemoryTopic({ cluster: 's', layout: createLayout({ segments: 1, nowMs: 1 }) });
  destination = new MemoryTopic({ cluster: 'a', layout: createLayout({ segments: 2, nowMs: 1 }) });

  constructor(private readonly isHttp: boolean) {}

  /** A small letter has a key of the lower segment, and a capital one of the upper. `a0` and `a1` are the chunks of a message. */
  write(names: string): void {
    for (const name of names.split(' ')) {
      const [uuid = '', chunkId] = name;
      const chunk = chunkId && { chunk: { uuid, chunkId: Number(chunkId), numChunks: 2, totalSize: 4 } };
      const outer = { ...OUTER, partitionKey: keyIn(uuid === uuid.toLowerCase() ? 0 : 1) ?? '', ...chunk };
      this.source.append(0, encodeMessage(Buffer.from(name), { outer }));
    }
  }

  get stored(): string[] {
    const entries = [...this.destination.layout.segments.keys()].flatMap((id) => this.destination.entries(id));
    return entries.map(({ bytes }) => Buffer.from(parseEntry(bytes).payload).toString());
  }

  start(wrap = (remote: RemoteTopic) => remote) {
    const { source, destination } = this;
    const remote = wrap(this.isHttp ? copiesOverHttp(destination.copyStore()).remote : destination.remote('s'));
    const replicator = createReplicator(
      { source: source.source('a'), remote, cursors: source.cursors('a') },
      { codecs: {}, cursorDelayMs: 1, retryInitialMs: 1, stopTimeoutMs: 1 },
    );
    onTestFinished(() => replicator.stop());
    replicator.start();
    return replicator;
  }

  async replicate(): Promise<void> {
    const replicator = this.start();
    await replicator.untilReplicated();
    await replicator.stop();
  }

  /** The destination stores the entries, but no answer arrives. Later producers work as usual. */
  async copyUnanswered(names: string) {
    const failures: (() => void)[] = [];
    let isDeaf = true;
    this.write(names);
    const replicator = this.start((remote) => ({
      ...remote,
      open: (source, segmentId, onResult) => {
        const hold = () => failures.push(() => onResult({ type: 'ambiguous', reason: 'no answer' }));
        return remote.open(source, segmentId, isDeaf ? hold : onResult);
      },
    }));
    await expect.poll(() => failures.length, { interval: 1 }).toBe(names.split(' ').length);
    isDeaf = false;
    return { replicator, failures };
  }

  changeAndPrune(change: (layout: Layout) => Layout): void {
    this.destination.change(change);
    for (const { segmentId, state } of this.destination.layout.segments.values())
      if (state === 'sealed') this.destination.change((layout) => pruneSegment(layout, segmentId));
  }
}

const CASES = [
  ['a merge', merge, 'a B c d', 'e', 'e'],
  ['a merge with a segment that has no copy', merge, 'a b', 'C', 'C'],
  ['a merge after a whole chunked message', merge, 'A b0 b1', 'c', 'c'],
  ['a split within a chunked message', split, 'a0 b', 'a1', 'a0 a1'],
  ['a split within interleaved chunked messages', split, 'a0 b0 c0 a1 d0 c1', 'b1 d1', 'b0 d0 b1 d1'],
  ['a merge within chunked messages of both segments', merge, 'a0 B0 C0 d C1', 'B1 a1', 'a0 B0 B1 a1'],
] as const;

describe.each([
  ['in memory', false],
  ['over HTTP', true],
])('a destination %s (R13, inherited dedup)', (_, isHttp) => {
  it.each(CASES)('gets only the missing messages after a crash and %s', async (_, change, before, after, expected) => {
    const pair = new Pair(isHttp);
    await (await pair.copyUnanswered(before)).replicator.stop();
    pair.changeAndPrune(change);
    pair.write(after);
    await pair.start().untilReplicated();
    expect(pair.stored.join(' ')).toBe(expected);
  });

  it.each(CASES)(
    'gets only the missing messages after lost answers and %s',
    async (_, change, before, after, expected) => {
      const pair = new Pair(isHttp);
      const { replicator, failures } = await pair.copyUnanswered(before);
      pair.changeAndPrune(change);
      for (const fail of failures) fail();
      pair.write(after);
      await replicator.untilReplicated();
      expect(pair.stored.join(' ')).toBe(expected);
    },
  );

  it('gets the new entries of a restored source, although a floor covers their positions', async () => {
    const pair = new Pair(isHttp);
    const restore = pair.source.backUp();
    await (await pair.copyUnanswered('a b')).replicator.stop();
    pair.changeAndPrune(merge);
    restore();
    pair.write('c d e');
    await pair.start().untilReplicated();
    expect(pair.stored.join(' ')).toBe('c d e');
  });
});

it('a restored destination gets the copies again that only a floor had shown', async () => {
  const pair = new Pair(false);
  const restore = pair.destination.backUp();
  await (await pair.copyUnanswered('a b')).replicator.stop();
  pair.changeAndPrune(merge);
  await pair.replicate();
  restore();
  pair.write('c');
  await pair.replicate();
  expect(pair.stored.join(' ')).toBe('a b c');
});

it('a destination with only floors that is rebuilt with an earlier clock gets the retained entries again', async () => {
  const pair = new Pair(false);
  await (await pair.copyUnanswered('a')).replicator.stop();
  pair.destination.change(merge);
  pair.destination.change((layout) => pruneSegment(layout, 0));
  await pair.replicate();
  pair.destination = new MemoryTopic({ cluster: 'a', layout: createLayout({ segments: 2, nowMs: 0 }) });
  pair.write('b');
  await pair.replicate();
  expect(pair.stored).toEqual(['a', 'b']);
});
