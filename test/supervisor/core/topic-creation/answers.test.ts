/** Tests how the answers of several look-ups show the kind of a topic and the number of its partitions or segments. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  describeShape,
  type LookUp,
  nearestSegmentCount,
  shapeFromAnswers,
  splitPartitionName,
  type TopicAnswers,
  type TopicShape,
} from '../../../../src/supervisor/core/topic-creation/index.js';

const gone: LookUp<never> = { type: 'missing' };
const failed: LookUp<never> = { type: 'failed', failure: 'unauthorized', reason: '401' };
const found = <T>(value: T): LookUp<T> => ({ type: 'found', value });

/** Classifies a topic from look-up results. By default they say that the topic is missing; `changes` overrides them. */
function shape(changes: Partial<TopicAnswers>): TopicShape {
  return shapeFromAnswers({
    name: 'x',
    namespace: found(true),
    partitions: gone,
    names: found([]),
    scalable: gone,
    ...changes,
  });
}

const names = (...list: string[]) => ({ names: found(list) });
const segments = (...exist: boolean[]) => ({
  scalable: found(exist.map((exists, segmentId) => ({ segmentId, start: segmentId * 0x4000, exists }))),
});

describe('shapeFromAnswers', () => {
  it.each<[string, Partial<TopicAnswers>, TopicShape]>([
    ['no topic', {}, { type: 'missing' }],
    ['no namespace', { namespace: gone, ...segments(true) }, { type: 'namespaceMissing' }],
    ['a plain topic', { partitions: found(0), ...names('x') }, { type: 'nonPartitioned', partitionNamed: false }],
    [
      'a plain topic with the name of a partition',
      { name: 'x-partition-3', partitions: found(0), ...names('x-partition-3') },
      { type: 'nonPartitioned', partitionNamed: true },
    ],
    [
      'a partitioned topic, next to topics with similar names',
      { partitions: found(2), ...names('x-partition-1', 'xx-partition-7', 'x-partition-0', 'x-partition-01', 'y') },
      { type: 'partitioned', partitions: 2, absent: [] },
    ],
    [
      'a partitioned topic without one of its partitions',
      { partitions: found(2), ...names('x-partition-1') },
      { type: 'partitioned', partitions: 2, absent: [0] },
    ],
    [
      'partitions beyond the declared number',
      { partitions: found(1), ...names('x-partition-0', 'x-partition-10', 'x-partition-9') },
      { type: 'partitioned', partitions: 1, absent: [], beyond: [9, 10] },
    ],
    [
      'partitions without a partitioned topic',
      names('x-partition-1', 'x-partition-0'),
      { type: 'orphans', indices: [0, 1] },
    ],
    [
      'a partitioned and a plain topic with the same name',
      { partitions: found(3), ...names('x') },
      { type: 'mixed', partitions: 3 },
    ],
    ['a scalable topic', segments(true, true), { type: 'scalable', starts: [0, 0x4000] }],
    [
      'a scalable topic with a missing segment topic',
      segments(true, false),
      { type: 'scalablePartial', starts: [0, 0x4000], absent: [1] },
    ],
    ['a scalable and a plain topic', { partitions: found(0), ...names('x'), ...segments(true) }, { type: 'both' }],
    [
      'a scalable topic and partitions without a partitioned topic',
      { ...names('x-partition-0'), ...segments(true) },
      { type: 'both' },
    ],
  ])('shapeFromAnswers recognises %s', (_, answers, expected) => {
    expect(shape(answers)).toEqual(expected);
    expect(describeShape(expected)).not.toBe('');
  });

  it.each<[string, Partial<TopicAnswers>]>([
    ['a topic that is listed but not found', names('x')],
    ['a namespace that was deleted between two look-ups', { names: gone }],
    ['segments that do not start at hash 0', { scalable: found([{ segmentId: 1, start: 5, exists: true }]) }],
    ['a scalable topic without segments', { scalable: found([]) }],
  ])('shapeFromAnswers returns `unknown` for %s', (_, answers) => {
    expect(shape(answers)).toMatchObject({ type: 'unknown', failure: 'unclear' });
  });

  it('if a look-up has failed, the state of the topic is `unknown`, and never `missing`', async () => {
    const arbAnswer = <T>(...values: T[]) => fc.constantFrom<LookUp<T>>(gone, failed, ...values.map(found));
    const arbAnswers = fc.record({
      name: fc.constant('x'),
      namespace: arbAnswer(true as const),
      partitions: arbAnswer(0, 2),
      names: arbAnswer<readonly string[]>([], ['x'], ['x-partition-0']),
      scalable: arbAnswer([{ segmentId: 0, start: 0, exists: true }]),
    });
    const law = (answers: TopicAnswers) => {
      const { type } = shapeFromAnswers(answers);
      const { namespace, partitions, names: listed, scalable } = answers;
      if (namespace.type === 'missing') return type === 'namespaceMissing';
      const hasFailed = [namespace, partitions, listed, scalable].some((answer) => answer.type === 'failed');
      return hasFailed ? type === 'unknown' : type !== 'namespaceMissing';
    };
    await fc.assert(fc.property(arbAnswers, law), { numRuns: 500 });
  });
});

describe('partition names and first segments', () => {
  it.each([
    ['x-partition-0', { base: 'x', index: 0 }],
    ['x-partition-1-partition-12', { base: 'x-partition-1', index: 12 }],
    ['x-partition-', undefined],
    ['x-partition-01', undefined],
    ['-partition-1', undefined],
    ['x-partition-2147483647', { base: 'x', index: 2_147_483_647 }],
    ['x-partition-2147483648', undefined],
    ['x-partition-202401011200', undefined],
    ['x', undefined],
  ])(
    'splitPartitionName returns topic and index for the name of a partition, and undefined for any other name: %s',
    (name, parts) => {
      expect(splitPartitionName(name)).toEqual(parts);
    },
  );

  it('nearestSegmentCount returns the largest power-of-two number of equal segments from which splits alone can produce the given boundaries', async () => {
    const equalStarts = (count: number) => Array.from({ length: count }, (_, i) => (i * 0x1_0000) / count);
    expect(nearestSegmentCount([0])).toBe(1);
    expect(nearestSegmentCount([0, 0x4000, 0x8000])).toBe(2);
    expect(nearestSegmentCount([0, 0x5555, 0xaaaa])).toBe(1);
    for (const segments of [1, 2, 64, 1_024]) expect(nearestSegmentCount(equalStarts(segments))).toBe(segments);
    expect(nearestSegmentCount(equalStarts(2_048))).toBe(1_024);
    const arbStarts = fc
      .uniqueArray(fc.integer({ min: 1, max: 15 }))
      .map((cuts) => [0, ...cuts.map((at) => at * 0x1000)]);
    const law = (starts: number[]) => equalStarts(nearestSegmentCount(starts)).every((start) => starts.includes(start));
    await fc.assert(fc.property(arbStarts, law));
  });
});
