/**
 * When a segment is sealed, the segments that replace it (its successors) inherit a watermark for each producer. These tests
 * check that this watermark keeps all chunks of a message in one segment.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { DedupWindow } from '../../../src/modules/dedup-keys/index.js';
import {
  comparePositions,
  formatSourcePosition,
  parseSourcePosition,
  type SourcePosition,
} from '../../../src/modules/entry/index.js';
import { FULL_RANGE, type HashRange } from '../../../src/modules/ring/index.js';
import { arbSourcePosition } from '../../../src/testing/positions.js';
import { refusal } from '../../support/expect.js';
import { type Answer, storeIn } from '../../support/window.js';

const P = 'pulsar.repl.a.5';

const at = (text: string): SourcePosition => parseSourcePosition(text);
const textOf = (position: SourcePosition | undefined) => position && formatSourcePosition(position);
const handedOn = (window: DedupWindow) => textOf(window.handedOn(P));

function offer(window: DedupWindow, position: string, completeTo?: string | null): Answer {
  if (completeTo === undefined) return storeIn(window, P, { position: at(position) });
  return storeIn(window, P, { position: at(position), completeTo: completeTo === null ? null : at(completeTo) });
}

function sealedAfter(...offers: readonly (readonly [position: string, completeTo?: string | null])[]): DedupWindow {
  const window = new DedupWindow();
  for (const [position, completeTo] of offers) expect(offer(window, position, completeTo)).toBe('accept');
  return window;
}

const childOf = (window: DedupWindow) => DedupWindow.inherit([{ window, range: FULL_RANGE }]);

describe('what a sealed segment passes on to its successors (`DedupWindow.handedOn`)', () => {
  it('if a sealed segment has no incomplete chunked message, its successors inherit its watermark (R13 inherited dedup)', () => {
    expect(handedOn(new DedupWindow())).toBeUndefined();
    expect(handedOn(sealedAfter(['7:1'], ['7:2:32767']))).toBe('7:2:32767');
  });

  it('if a remote segment is sealed partway through a chunked message, the segment that replaces it starts with a watermark just before the first chunk (R6 chunks, R13 inherited dedup)', () => {
    const window = sealedAfter(['7:1'], ['7:2', '7:1'], ['7:3', '7:1']);
    expect(handedOn(window)).toBe('7:1');
    expect(textOf(window.watermark(P))).toBe('7:3');
    expect(textOf(childOf(window).watermark(P))).toBe('7:1');
  });

  it('if a remote segment is sealed partway through the very first chunked message, the segment that replaces it starts without a watermark (R6 chunks, R13 inherited dedup)', () => {
    const window = sealedAfter(['7:1', null], ['7:2', null]);
    expect(handedOn(window)).toBeUndefined();
    expect(childOf(window).watermark(P)).toBeUndefined();
  });

  it('once a segment has stored the last chunk of a message, the watermark that its successors inherit covers the message (R6 chunks)', () => {
    const window = sealedAfter(['7:1', null], ['7:2']);
    expect(handedOn(window)).toBe('7:2');
    expect(textOf(childOf(window).watermark(P))).toBe('7:2');
  });

  it('if a sealed segment has several incomplete chunked messages, its successors inherit a watermark before the earliest one (R6 chunks)', () => {
    const window = sealedAfter(['7:1', null], ['7:2', null], ['7:3', '7:1']);
    expect(handedOn(window)).toBe('7:1');
  });

  it('a new remote segment never inherits a watermark above the last source position that its parent has stored (R6 chunks)', () => {
    const window = sealedAfter(['7:1'], ['7:4', '7:9']);
    expect(handedOn(window)).toBe('7:4');
  });

  it.each(['duplicate', 'gap', 'partial'])(
    'a send with the result %s does not change the position that a sealed segment passes on (R6 chunks)',
    (answer) => {
      const window = sealedAfter(['7:1'], ['7:2:100', '7:1']);
      const offers = {
        duplicate: { position: at('7:1') },
        gap: { position: at('7:9'), previous: at('7:8') },
        partial: { position: at('7:2'), lowestHash: 0 },
      };
      const given = storeIn(window, P, offers[answer as keyof typeof offers]);
      expect(typeof given === 'string' ? given : 'partial').toBe(answer);
      expect(handedOn(window)).toBe('7:1');
    },
  );

  it('if a remote segment is sealed partway through a chunked message, it treats a resent chunk as a duplicate, but its replacement accepts the chunk (R6 chunks)', () => {
    const window = sealedAfter(['7:1', null]);
    expect(offer(window, '7:1', null)).toBe('duplicate');
    expect(offer(childOf(window), '7:1', null)).toBe('accept');
  });

  it('an incomplete chunked message of one producer does not affect the watermark that successor segments inherit for other producers (R6 chunks)', () => {
    const window = sealedAfter(['7:2', '7:1']);
    storeIn(window, 'other', { position: at('7:3') });
    expect(handedOn(window)).toBe('7:1');
    expect(textOf(window.handedOn('other'))).toBe('7:3');
  });

  const LEFT: HashRange = { start: 0, end: 0x7fff };
  const RIGHT: HashRange = { start: 0x8000, end: 0xffff };
  const merged = (left: DedupWindow, right: DedupWindow) =>
    DedupWindow.inherit([
      { window: left, range: LEFT },
      { window: right, range: RIGHT },
    ]);

  it('when two remote segments merge, each watermark is rewound to before any partly stored chunked message, and the lower one is inherited (R6 chunks, R13 inherited dedup)', () => {
    const whole = sealedAfter(['7:5']);
    expect(textOf(merged(sealedAfter(['7:6', '7:3']), whole).watermark(P))).toBe('7:3');
    expect(textOf(merged(sealedAfter(['7:9', '7:8']), whole).watermark(P))).toBe('7:5');
  });

  it('a merged segment inherits no watermark if one parent has stored only an incomplete chunked message (R6 chunks, R13 inherited dedup)', () => {
    expect(merged(sealedAfter(['7:5']), sealedAfter(['7:6', null])).watermark(P)).toBeUndefined();
  });
});

/** Generates a source log of interleaved chunks, as message numbers. In [0, 1, 0], entries 0 and 2 are chunks of message 0. */
const arbSource = fc
  .array(fc.record({ chunks: fc.integer({ min: 1, max: 4 }), order: fc.nat({ max: 3 }) }), {
    minLength: 1,
    maxLength: 6,
  })
  .map((messages) =>
    messages
      .flatMap(({ chunks, order }, message) =>
        Array.from({ length: chunks }, (_, chunk) => ({ message, place: message * 4 + chunk * (1 + order) })),
      )
      .sort((a, b) => a.place - b.place || a.message - b.message)
      .map(({ message }) => message),
  );

function completeToOf(source: readonly number[], to: number): SourcePosition | null | undefined {
  const first = source.findIndex((message, i) => i <= to && source.lastIndexOf(message) > to);
  if (first < 0) return undefined;
  return first === 0 ? null : { ledgerId: 7n, entryId: BigInt(first - 1) };
}

function send(source: readonly number[], window: DedupWindow, to: number): number[] {
  return source.flatMap((_, i) => {
    if (i >= to) return [];
    const position = { ledgerId: 7n, entryId: BigInt(i) };
    return storeIn(window, P, { position, completeTo: completeToOf(source, i) }) === 'accept' ? [i] : [];
  });
}

describe('random chunked messages, and a seal at any time', () => {
  it('no matter when a remote segment is sealed, each chunked message is stored in full either in that segment or in its replacement (R6 chunks, R13 inherited dedup)', async () => {
    let cut = 0;
    await fc.assert(
      fc.property(arbSource, fc.nat({ max: 24 }), fc.boolean(), (source, sealAt, restart) => {
        let parent = new DedupWindow();
        const before = new Set(send(source, parent, sealAt));
        if (restart) parent = DedupWindow.restore(JSON.parse(JSON.stringify(parent.snapshot())));
        const child = childOf(parent);
        const following = new Set(send(source, child, source.length));
        for (const message of new Set(source)) {
          const entries = source.flatMap((m, i) => (m === message ? [i] : []));
          const isIn = (stored: ReadonlySet<number>) => entries.every((entry) => stored.has(entry));
          expect(isIn(before) || isIn(following)).toBe(true);
          if (entries.some((entry) => before.has(entry)) && !isIn(before)) cut++;
        }
        const known = parent.handedOn(P)?.entryId ?? -1n;
        for (const entry of following) expect(BigInt(entry)).toBeGreaterThan(known);
      }),
      { numRuns: 500 },
    );
    expect(cut).toBeGreaterThan(50);
  });

  it("for random sends, a new remote segment inherits its parent's watermark, rewound to before any partly stored chunked message (R6 chunks, R13 inherited dedup)", async () => {
    const arbOffers = fc.array(
      fc.record({
        producer: fc.constantFrom('p1', 'p2'),
        position: fc.oneof(
          fc.tuple(fc.bigInt(1n, 2n), fc.bigInt(0n, 5n)).map(([ledgerId, entryId]) => ({ ledgerId, entryId })),
          arbSourcePosition(),
        ),
        completeTo: fc.option(fc.option(arbSourcePosition(), { nil: null }), { nil: undefined }),
      }),
      { maxLength: 20 },
    );
    await fc.assert(
      fc.property(arbOffers, fc.nat({ max: 20 }), (offers, restartAt) => {
        let window = new DedupWindow();
        const last = new Map<string, (typeof offers)[number]>();
        for (const [i, sent] of offers.entries()) {
          if (i === restartAt) window = DedupWindow.restore(JSON.parse(JSON.stringify(window.snapshot())));
          if (storeIn(window, sent.producer, sent) === 'accept') last.set(sent.producer, sent);
          for (const [producer, { position, completeTo }] of last) {
            const isWhole = completeTo === undefined || (completeTo && comparePositions(position, completeTo) < 0);
            expect(window.handedOn(producer)).toEqual(isWhole ? position : (completeTo ?? undefined));
            expect(childOf(window).watermark(producer)).toEqual(window.handedOn(producer));
          }
        }
      }),
    );
  });
});

describe('snapshots of a dedup window with incomplete messages', () => {
  it('a dedup snapshot is plain JSON, and records where each incomplete chunked message begins (R6 chunks)', () => {
    const window = sealedAfter(['7:1'], ['7:2', '7:1']);
    storeIn(window, 'other', { position: at('9:0'), completeTo: null });
    const snapshot = JSON.parse(JSON.stringify(window.snapshot())) as unknown;
    expect(snapshot).toEqual({ producers: { [P]: '7:2', other: '9:0' }, completeTo: { [P]: '7:1', other: null } });
    const restored = DedupWindow.restore(snapshot);
    expect(handedOn(restored)).toBe('7:1');
    expect(restored.handedOn('other')).toBeUndefined();
    expect(restored.snapshot()).toEqual(snapshot);
  });

  it('if no chunked message is partly stored, a dedup snapshot contains nothing but watermarks and restores correctly', () => {
    const snapshot = { producers: { [P]: '7:2' } };
    expect(sealedAfter(['7:2']).snapshot()).toEqual(snapshot);
    expect(sealedAfter(['7:1', null], ['7:2']).snapshot()).toEqual(snapshot);
    expect(handedOn(DedupWindow.restore(snapshot))).toBe('7:2');
  });

  it('a dedup snapshot preserves the state of an incomplete chunked message, even for a producer named __proto__', () => {
    const window = new DedupWindow();
    storeIn(window, '__proto__', { position: at('7:3'), completeTo: at('7:1') });
    const restored = DedupWindow.restore(JSON.parse(JSON.stringify(window.snapshot())));
    expect(textOf(restored.handedOn('__proto__'))).toBe('7:1');
  });

  it.each([
    ['a text', '7:3', 'invalidArgument'],
    ['null', null, 'invalidArgument'],
    ['an invalid position', { [P]: '7' }, 'invalidPosition'],
    ['a position with a negative entry id', { [P]: '7:-1' }, 'invalidPosition'],
  ])('a snapshot of a dedup window with %s as `completeTo` is refused', (_, completeTo, code) => {
    expect(refusal(() => DedupWindow.restore({ producers: { [P]: '7:3' }, completeTo }))).toBe(code);
  });
});
