/** Tests when a `DedupWindow` accepts an entry, and when it reports a duplicate or a gap. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { DedupWindow, type Offer } from '../../../src/modules/dedup-keys/index.js';
import { formatSourcePosition, parseSourcePosition, type SourcePosition } from '../../../src/modules/entry/index.js';
import type { HashRange } from '../../../src/modules/ring/index.js';
import { arbSourcePosition } from '../../../src/testing/positions.js';
import { refusal } from '../../support/expect.js';
import { type Answer, storeIn } from '../../support/window.js';

const P = 'pulsar.repl.a.5';
const at = parseSourcePosition;

/** Submits an entry for deduplication. Format of `text`: `<position> [after <previous position>] [from <lowest bucket hash>]`. */
function offer(window: DedupWindow, text: string, producer = P): Answer {
  const [, position = '', previous, lowest] = /^(\S+)(?: after (\S+))?(?: from (\S+))?$/.exec(text) ?? [];
  return storeIn(window, producer, {
    position: at(position),
    previous: undefined,
    ...(previous === undefined ? {} : { previous: at(previous) }),
    ...(lowest === undefined ? {} : { lowestHash: Number(lowest) }),
  });
}

function windowAfter(...offers: readonly string[]): DedupWindow {
  const window = new DedupWindow();
  for (const text of offers) expect(offer(window, text), text).toBe('accept');
  return window;
}

const watermarkOf = (window: DedupWindow, producer = P): string | undefined => {
  const watermark = window.watermark(producer);
  return watermark === undefined ? undefined : formatSourcePosition(watermark);
};

describe('the sends of one producer', () => {
  it('after a send is lost, deduplication refuses later sends until the lost one is resent (B01 failed send overtaken, R12b previous send)', () => {
    const window = windowAfter('7:2');
    expect(offer(window, '7:4 after 7:3')).toBe('gap');
    expect(offer(window, '7:5 after 7:4')).toBe('gap');
    expect(watermarkOf(window)).toBe('7:2');
    expect(offer(window, '7:3')).toBe('accept');
    expect(offer(window, '7:4 after 7:3')).toBe('accept');
    expect(offer(window, '7:5 after 7:4')).toBe('accept');
    expect(offer(window, '7:3')).toBe('duplicate');
    expect(watermarkOf(window)).toBe('7:5');
  });

  it('if the very first send of a producer is lost, deduplication refuses the following sends (B01 failed send overtaken, R12b previous send)', () => {
    const window = new DedupWindow();
    expect(offer(window, '7:4 after 7:3')).toBe('gap');
    expect(window.watermark(P)).toBeUndefined();
    expect(offer(window, '7:3')).toBe('accept');
  });

  it('deduplication skips the gap check for an entry that does not name its predecessor, as after a producer restart (R12b previous send)', () => {
    const window = windowAfter('7:2');
    expect(offer(window, '9:0')).toBe('accept');
  });

  it('deduplication reports no gap if a new entry names a predecessor older than the last stored entry (R12b previous send)', () => {
    const window = windowAfter('7:3', '7:4 after 7:3');
    expect(offer(window, '7:5 after 7:3')).toBe('accept');
  });

  it('two parts of one entry are both stored, and neither of them twice (B02 equal part positions)', () => {
    const window = windowAfter('7:3:32767 from 0x0125', '7:3:65535 after 7:3:32767 from 0x8000');
    expect(offer(window, '7:3:32767 from 0x0125')).toBe('duplicate');
    expect(offer(window, '7:3:65535 after 7:3:32767 from 0x8000')).toBe('duplicate');
  });

  it('deduplication compares source positions numerically, not as text (B02 equal part positions, B04 rebuilt source)', () => {
    expect(offer(windowAfter('7:9'), '7:10')).toBe('accept');
    expect(offer(windowAfter('9:99'), '10:0')).toBe('accept');
  });

  it('if the parts of a batch are sent again after a layout change, only the part that was lost is stored (B03 renumbered parts, R11 parts)', () => {
    const window = windowAfter('7:3:32767 from 0x0125');
    expect(offer(window, '7:3:32767 from 0x0125')).toBe('duplicate');
    expect(offer(window, '7:3:65535 after 7:3:32767 from 0x8000')).toBe('accept');
  });

  it('deduplication rejects a resent batch that is partly stored, tells the producer how much is stored, and then accepts the rest (R11 parts)', () => {
    const window = windowAfter('7:3:16383 from 0x0125');
    expect(offer(window, '7:3:65535 from 0x3fff')).toEqual({ partial: 0x3fff });
    expect(offer(window, '7:3 from 0x0125')).toEqual({ partial: 0x3fff });
    expect(watermarkOf(window)).toBe('7:3:16383');
    expect(offer(window, '7:3:65535 from 0x4000')).toBe('accept');
  });

  it('if a partly stored batch is resent without saying which key hashes it contains, deduplication rejects it as a partial duplicate (R11 parts)', () => {
    const window = windowAfter('7:3:16383 from 0x0125');
    expect(offer(window, '7:3:65535')).toEqual({ partial: 0x3fff });
    expect(offer(windowAfter('7:2'), '7:3:65535')).toBe('accept');
  });

  it('deduplication reports a gap for an entry if the preceding batch is only partly stored (R11 parts, R12b previous send)', () => {
    const window = windowAfter('7:3:16383 from 0x0125');
    expect(offer(window, '7:3 from 0x0125')).toEqual({ partial: 0x3fff });
    expect(offer(window, '7:4 after 7:3')).toBe('gap');
  });

  it('after a whole batch is stored, any part of it that is resent is recognised as a duplicate (R11 parts)', () => {
    const window = windowAfter('7:3');
    for (const part of [0, 0x3fff, 0xffff]) expect(offer(window, `7:3:${part}`)).toBe('duplicate');
  });

  it('if a rebuilt source cluster restarts at lower positions, its entries are treated as duplicates and the watermark is unchanged (B04 rebuilt source)', () => {
    const window = windowAfter('900:12');
    expect(offer(window, '17:0')).toBe('duplicate');
    expect(watermarkOf(window)).toBe('900:12');
  });

  it('if a rebuilt source cluster reuses positions, deduplication accepts only the entries above the old watermark (B04 rebuilt source)', () => {
    const window = windowAfter('7:3', '7:4 after 7:3', '7:5 after 7:4');
    const replay = ['7:4', '7:5 after 7:4', '7:6 after 7:5'].map((text) => offer(window, text));
    expect(replay).toEqual(['duplicate', 'duplicate', 'accept']);
  });

  it('the positions of different producers are not compared (B21 mixed sequence ids)', () => {
    const window = windowAfter('7:3');
    expect(offer(window, '7:3', 'pulsar.repl.a.6')).toBe('accept');
    expect(offer(window, '7:3', 'pulsar.repl.b.5')).toBe('accept');
    expect(offer(window, '7:3')).toBe('duplicate');
  });

  it('entries that are resent after a crash are recognised as duplicates (B31 early cursor)', () => {
    const before = windowAfter('7:0', '7:1 after 7:0', '7:2 after 7:1');
    const window = DedupWindow.restore(JSON.parse(JSON.stringify(before.snapshot())));
    const replay = ['7:0', '7:1 after 7:0', '7:2 after 7:1', '7:3 after 7:2'].map((text) => offer(window, text));
    expect(replay).toEqual(['duplicate', 'duplicate', 'duplicate', 'accept']);
  });

  it('deduplication distinguishes consecutive positions with ids above 2^53 (B46 rounded ids)', () => {
    const window = windowAfter('9007199254740992:9007199254740992');
    expect(offer(window, '9007199254740992:9007199254740993')).toBe('accept');
    expect(offer(window, '9007199254740993:0')).toBe('accept');
    expect(offer(window, '9007199254740992:9007199254740993')).toBe('duplicate');
  });

  it('each chunk of a message is stored, and a repeated chunk is a duplicate (B49 chunks dropped)', () => {
    const window = windowAfter('7:3', '7:4 after 7:3', '7:5 after 7:4');
    expect([offer(window, '7:4'), offer(window, '7:5 after 7:4')]).toEqual(['duplicate', 'duplicate']);
  });
});

/** A simple model of a dedup window. It keeps every stored position, and compares each send with all of them. */
class Model {
  private readonly stored = new Map<string, SourcePosition[]>();

  offer(producer: string, { position, previous, lowestHash = 0 }: Offer): Answer {
    const list = this.stored.get(producer) ?? [];
    const reaches = (from: SourcePosition) => list.some((p) => rank(p) >= rank(from));
    if (reaches(position)) return 'duplicate';
    if (previous !== undefined && !reaches(previous)) return 'gap';
    const parts = list.filter((p) => p.ledgerId === position.ledgerId && p.entryId === position.entryId);
    const highest = Math.max(-1, ...parts.map(({ part = 0xffff }) => part));
    if (highest >= lowestHash) return { partial: highest };
    this.stored.set(producer, [...list, position]);
    return 'accept';
  }
}

const rank = ({ ledgerId, entryId, part = 0xffff }: SourcePosition) =>
  (ledgerId << 80n) + (entryId << 16n) + BigInt(part);

const arbOffer = fc.record({
  producer: fc.constantFrom('p1', 'p2'),
  // Use only a few different positions, so that sends often repeat an earlier position or go back to one.
  position: fc.oneof(
    {
      weight: 4,
      arbitrary: fc.tuple(fc.bigInt(1n, 2n), fc.bigInt(0n, 4n), fc.constantFrom(undefined, 0x3fff, 0x7fff, 0xffff)),
    },
    { weight: 1, arbitrary: arbSourcePosition().map((p) => [p.ledgerId, p.entryId, p.part] as const) },
  ),
  lost: fc.nat({ max: 3 }).map((n) => n === 3),
  previous: fc.constantFrom('none' as const, 'last sent' as const, 'last stored' as const),
  lowestHash: fc.option(fc.constantFrom(0, 1, 0x3fff, 0x4000, 0x7fff, 0x8000, 0xffff), { nil: undefined }),
});

describe('random sends', () => {
  it('a dedup window gives the same answers as a simple model that keeps every position (R11 parts, R12 order, R12b previous send)', async () => {
    const answers = new Set<string>();
    await fc.assert(
      fc.property(fc.array(arbOffer, { maxLength: 30 }), fc.nat({ max: 30 }), (offers, restartAt) => {
        let window = new DedupWindow();
        const model = new Model();
        const sent = new Map<string, SourcePosition>();
        const stored = new Map<string, SourcePosition>();
        for (const [i, { producer, position: parts, lost, previous: which, lowestHash }] of offers.entries()) {
          if (i === restartAt) window = DedupWindow.restore(JSON.parse(JSON.stringify(window.snapshot())));
          const [ledgerId, entryId, part] = parts;
          const position = { ledgerId, entryId, ...(part === undefined ? {} : { part }) };
          const previous = which === 'none' ? undefined : (which === 'last sent' ? sent : stored).get(producer);
          sent.set(producer, position);
          if (lost) continue;
          const answer = storeIn(window, producer, { position, previous, lowestHash });
          expect(answer).toEqual(model.offer(producer, { position, previous, lowestHash }));
          answers.add(typeof answer === 'string' ? answer : 'partial');
          if (answer === 'accept') stored.set(producer, position);
          expect(window.watermark(producer)).toEqual(stored.get(producer));
        }
      }),
      { numRuns: 500 },
    );
    expect([...answers].sort()).toEqual(['accept', 'duplicate', 'gap', 'partial']);
  });
});

describe('snapshots of a dedup window', () => {
  it('a dedup window that is restored from its JSON gives the same answers', async () => {
    const name = fc.oneof(fc.constantFrom('__proto__', 'constructor', '', '7', 'größe'), fc.string());
    await fc.assert(
      fc.property(fc.dictionary(name, arbSourcePosition(), { noNullPrototype: true }), (watermarks) => {
        const window = new DedupWindow();
        for (const [producer, position] of Object.entries(watermarks))
          storeIn(window, producer, { position, previous: undefined });
        const snapshot = JSON.parse(JSON.stringify(window.snapshot())) as unknown;
        const restored = DedupWindow.restore(snapshot);
        for (const producer of Object.keys(watermarks)) {
          expect(restored.watermark(producer)).toEqual(window.watermark(producer));
        }
        expect(restored.snapshot()).toEqual(snapshot);
      }),
    );
  });

  it('a dedup window accepts a producer with the name __proto__', () => {
    const window = new DedupWindow();
    storeIn(window, '__proto__', { position: at('7:3'), previous: undefined });
    const restored = DedupWindow.restore(JSON.parse(JSON.stringify(window.snapshot())));
    expect(watermarkOf(restored, '__proto__')).toBe('7:3');
  });

  it.each([
    ['undefined', undefined, 'invalidArgument'],
    ['null', null, 'invalidArgument'],
    ['a text', '7:3', 'invalidArgument'],
    ['an object without producers', {}, 'invalidArgument'],
    ['a watermark that is no position', { producers: { p: '7' } }, 'invalidPosition'],
    ['a position with a negative entry id', { producers: { p: '7:-1' } }, 'invalidPosition'],
    [
      'a source range that ends before it starts',
      { producers: { p: '7:3' }, sourceRanges: { p: { start: 2, end: 1 } } },
      'invalidShape',
    ],
    ['a position with the part number 65536', { producers: { p: '7:3:65536' } }, 'invalidPosition'],
  ])('a dedup window cannot be restored from %s', (_, snapshot, code) => {
    expect(refusal(() => DedupWindow.restore(snapshot))).toBe(code);
  });
});

const LEFT: HashRange = { start: 0, end: 0x7fff };
const RIGHT: HashRange = { start: 0x8000, end: 0xffff };

describe('dedup windows after a split or a merge (R13 inherited dedup)', () => {
  it('both children of a split segment inherit its watermarks, and then advance them independently', () => {
    const parent = windowAfter('7:3:32767 from 0x10');
    const children = [LEFT, RIGHT].map(() =>
      DedupWindow.inherit([{ window: parent, range: { start: 0, end: 0xffff } }]),
    );
    const [left, right] = children as [DedupWindow, DedupWindow];
    for (const child of children) expect(offer(child, '7:3:32767 from 0x10')).toBe('duplicate');
    expect(offer(left, '7:3:65535 after 7:3:32767 from 0x8000')).toBe('accept');
    expect(watermarkOf(right)).toBe('7:3:32767');
    expect(watermarkOf(parent)).toBe('7:3:32767');
  });

  const parents = (left: DedupWindow, right: DedupWindow) => [
    { window: left, range: LEFT },
    { window: right, range: RIGHT },
  ];

  it.each([
    ['7:5', '7:3', '7:3'],
    ['7:3', '7:5', '7:3'],
    ['7:3:32767', '7:3', '7:3:32767'],
    ['10:0', '9:99', '9:99'],
  ])(
    'if two segments with the last positions %s and %s are merged, the new one starts with %s, the lower one',
    (left, right, expected) => {
      expect(watermarkOf(DedupWindow.inherit(parents(windowAfter(left), windowAfter(right))))).toBe(expected);
    },
  );

  it('a merged segment has no watermark for a producer if one of its parents has none', () => {
    expect(DedupWindow.inherit(parents(windowAfter('7:5'), new DedupWindow())).watermark(P)).toBeUndefined();
    expect(DedupWindow.inherit(parents(new DedupWindow(), windowAfter('7:5'))).watermark(P)).toBeUndefined();
  });

  const windowFrom = (sourceRange: HashRange | undefined, text: string) => {
    const window = new DedupWindow();
    storeIn(window, P, { position: at(text), previous: undefined, sourceRange });
    return DedupWindow.restore(JSON.parse(JSON.stringify(window.snapshot())));
  };

  it("when two remote segments merge, a producer's watermark survives if only one has it and the other is outside the producer's hash range", () => {
    const merged = (sourceRange: HashRange | undefined) =>
      DedupWindow.inherit(parents(windowFrom(sourceRange, '7:5'), new DedupWindow()));
    expect(watermarkOf(merged({ start: 0x4000, end: 0x7fff }))).toBe('7:5');
    expect(watermarkOf(DedupWindow.inherit(parents(merged(LEFT), new DedupWindow())))).toBe('7:5');
    expect(watermarkOf(merged({ start: 0x4000, end: 0x8000 }))).toBeUndefined();
    expect(watermarkOf(merged(undefined))).toBeUndefined();
  });

  it('if two merging remote segments both have a watermark for a producer, the lower one is inherited, regardless of their hash ranges', () => {
    const merged = DedupWindow.inherit(parents(windowFrom(LEFT, '7:5'), windowFrom(LEFT, '7:3')));
    expect(watermarkOf(merged)).toBe('7:3');
  });

  it('the watermark that a merged segment inherits never exceeds the watermark of any parent', async () => {
    const arbWindow = fc.dictionary(fc.constantFrom('p1', 'p2', 'p3'), arbSourcePosition());
    await fc.assert(
      fc.property(fc.array(arbWindow, { minLength: 1, maxLength: 4 }), (watermarks) => {
        const parents = watermarks.map((marks, i) => {
          const window = new DedupWindow();
          for (const [producer, position] of Object.entries(marks))
            storeIn(window, producer, { position, previous: undefined });
          return { window, range: { start: i * 0x100, end: i * 0x100 + 0xff } };
        });
        const child = DedupWindow.inherit(parents);
        for (const producer of ['p1', 'p2', 'p3'] as const) {
          const ranks = watermarks.map((marks) => marks[producer]).map((p) => (p === undefined ? -1n : rank(p)));
          const lowest = ranks.toSorted((a, b) => Number(a > b) - Number(a < b))[0];
          const watermark = child.watermark(producer);
          expect(watermark === undefined ? -1n : rank(watermark)).toBe(lowest);
        }
      }),
    );
  });
});

it('a window forgets one producer on request, and then accepts its entries again', () => {
  const window = windowAfter('7:2');
  offer(window, '7:2', 'other');
  expect([window.forget(P), window.forget(P)]).toEqual([true, false]);
  expect(window.snapshot()).toEqual({ producers: { other: '7:2' } });
  expect([offer(window, '7:2'), offer(window, '7:2', 'other')]).toEqual(['accept', 'duplicate']);
});

it('the snapshot of one producer has no other producer, and is empty for an unknown one', () => {
  const window = DedupWindow.restore({ producers: { a: '0:1', b: '0:2' } });
  expect([window.snapshot('b'), window.snapshot('c')]).toEqual([{ producers: { b: '0:2' } }, { producers: {} }]);
});

it('an entry that was accepted before its producer was forgotten still counts when it is committed', () => {
  const window = DedupWindow.restore({ producers: { a: '0:1' } });
  const answer = window.offer('a', { position: { ledgerId: 0n, entryId: 2n }, previous: undefined });
  window.forget('a');
  if (answer.type === 'accept') answer.commit();
  expect(window.snapshot()).toEqual({ producers: { a: '0:2' } });
});

it.each(['previous', 'completeTo'])('an offer whose %s is a text is refused', (field) => {
  const offer = { position: { ledgerId: 0n, entryId: 2n }, previous: undefined, [field]: '0:1' };
  expect(() => new DedupWindow().offer('a', offer)).toThrow('parseSourcePosition reads a text');
});
