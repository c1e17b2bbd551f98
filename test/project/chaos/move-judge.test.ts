import { describe, expect, it } from 'vitest';
import { judgeMove, judgeSource, unconsumed } from '../../../scripts/chaos/move-judge.js';
import { judge } from '../../../scripts/real-brokers/move-story.js';

const messages = (...numbers: number[]) =>
  numbers.map((number) => ({ number, key: `k${number % 2}`, partition: 0, consumer: 0 }));

describe('the judge of a fault run with moves', () => {
  const kindsOf = (source: number[], copy: number[]) =>
    judgeMove('t', messages(...source), messages(...copy)).map(({ kind }) => kind);

  it('accepts another order between keys, and a message that the producer has stored twice', () => {
    expect(kindsOf([0, 1, 2, 2, 3], [1, 3, 0, 2, 2])).toEqual([]);
  });

  it('finds a lost, a doubled and a reordered message', () => {
    expect(kindsOf([0, 2, 2], [0, 2])).toEqual(['lost']);
    expect(kindsOf([0, 2], [0, 1, 2])).toEqual(['doubled']);
    expect(kindsOf([0, 2], [2, 0])).toEqual(['outOfOrder']);
  });

  it('expects each confirmed message that no consumer has acknowledged on the source', () => {
    const expected = unconsumed([0, 1, 2, 3], messages(0, 2, 7));
    const kindsOnSource = (...source: number[]) =>
      judgeSource('t', expected, messages(...source)).map(({ kind }) => kind);
    expect(expected).toEqual([1, 3]);
    expect(kindsOnSource(1, 2, 3, 4)).toEqual([]);
    expect(kindsOnSource(1, 4)).toEqual(['notOnSource']);
    expect(kindsOnSource()).toEqual(['aborted']);
  });
});

describe('the judge of a cut-over', () => {
  const before = { stored: [0, 1, 2, 3, 4, 5], firstLater: 4, onSource: messages(0, 1), left: messages(1, 2, 3) };
  const verdictOf = (arrived: ReturnType<typeof messages>) => judge({ type: 'Key_Shared' }, { ...before, arrived });

  it('accepts the repeats that the source has too', () => {
    expect(verdictOf(messages(1, 2, 3, 4, 5))).toMatchObject({
      lost: 0,
      doubled: 0,
      outOfOrder: 0,
      misplacedKeys: 0,
      splitKeys: 0,
    });
  });

  it('accepts a duplicate only as often as the source stores it', () => {
    const twice = { ...before, left: messages(1, 2, 3, 1) };
    const of = (...arrived: number[]) => judge({ type: 'Key_Shared' }, { ...twice, arrived: messages(...arrived) });
    expect(of(1, 2, 3, 1, 4, 5)).toMatchObject({ doubled: 0, outOfOrder: 0 });
    expect(of(1, 2, 3, 1, 1, 2, 4, 5, 5)).toMatchObject({ doubled: 3, outOfOrder: 1 });
  });

  it('counts each kind of fault', () => {
    const elsewhere = { number: 5, key: 'k1', partition: 1, consumer: 1 };
    expect(verdictOf([...messages(1, 4, 0, 3, 3), elsewhere])).toMatchObject({
      lost: 1,
      doubled: 2,
      outOfOrder: 1,
      misplacedKeys: 1,
      splitKeys: 1,
    });
  });
});
