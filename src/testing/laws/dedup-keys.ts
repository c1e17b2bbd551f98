import fc from 'fast-check';
import type { Acceptance, DedupFloor, Offer, OfferAnswer, SegmentIdentity } from '../../modules/dedup-keys/internal.js';
import { formatSourcePosition, type SourcePosition } from '../../modules/entry/index.js';
import { contains, FULL_RANGE, type HashRange, RING_END } from '../../modules/ring/index.js';
import { arbSourcePosition } from '../positions.js';
import { checkEqual, type RegisterTest } from '../suite/index.js';
import { lawsOf } from './law.js';

/** The methods of `DedupWindow` that the laws call. Each may answer with a promise, and so may `commit`. */
export interface TestedWindow {
  offer(producer: string, offer: Offer): OfferAnswer | Promise<OfferAnswer>;
  /** The state of the window as any JSON value. */
  snapshot(): unknown;
  /** Without this method, the law of the floors checks only that no message is lost. */
  floors?(producer: string): readonly DedupFloor[] | Promise<readonly DedupFloor[]>;
}

/** An implementation of `isthmus/dedup-keys`. Its functions may answer with a promise. */
export interface DedupKeys<Window extends TestedWindow = TestedWindow> {
  producerKey(sourceCluster: string, source: SegmentIdentity): string | Promise<string>;
  readonly DedupWindow: {
    new (): Window;
    restore(snapshot: unknown): Window | Promise<Window>;
    inherit(parents: readonly { readonly window: Window; readonly range: HashRange }[]): Window | Promise<Window>;
  };
}

const LOWER: HashRange = { start: 0, end: 0x7fff };
const UPPER: HashRange = { start: 0x8000, end: RING_END };

/**
 * Registers the laws of the dedup keys as property tests: a segment stores each entry and each part once and in order, whatever is
 * repeated or lost, and a segment that replaces others never refuses an entry that they have not stored.
 *
 * @example
 * ```ts
 * testDedupKeys({ producerKey: myProducerKey, DedupWindow: MyWindow }, it);
 * ```
 */
export function testDedupKeys<Window extends TestedWindow>(keys: DedupKeys<Window>, test: RegisterTest): void {
  const law = lawsOf('dedup keys', test);
  const { DedupWindow } = keys;
  const restarted = async (window: Window) => DedupWindow.restore(JSON.parse(JSON.stringify(await window.snapshot())));
  const windowAfter = async (...offers: readonly Offer[]) => {
    const window = new DedupWindow();
    for (const offer of offers) await store(await expectAnswer(window, offer, 'accept'));
    return window;
  };
  const entries = arbEntries();

  const source = fc.record({
    cluster: fc.constantFrom('east', 'east1', 'east.1'),
    segmentId: fc.constantFrom(1, 11),
    createdAtMs: fc.constantFrom(0, 1, 11),
  });
  const sources = fc.uniqueArray(source, { minLength: 2, selector: (one) => JSON.stringify(one) });
  law('each source cluster, segment and creation time has one producer key of its own', sources, async (all) => {
    const names = () => Promise.all(all.map(({ cluster, ...segment }) => keys.producerKey(cluster, segment)));
    const first = await names();
    checkEqual(first, [...new Set(first)], 'two sources share a producer key');
    checkEqual(await names(), first, 'the key of a source changes');
  });

  const pairs = fc.tuple(arbSourcePosition(), arbSourcePosition());
  law(
    'a position is a duplicate if it is not after the stored one, by ledger, entry and part',
    pairs,
    async ([a, b]) => {
      // Equal and adjacent ids are rare in two independent positions. Flipping the lowest bit gives an adjacent id.
      const near = [a.ledgerId, a.ledgerId ^ 1n].flatMap((ledgerId) =>
        [a.entryId, a.entryId ^ 1n, b.entryId].map((entryId) => ({ ...b, ledgerId, entryId })),
      );
      for (const position of [b, ...near]) {
        const offer = { position, lowestHash: position.part ?? RING_END };
        await expectAnswer(
          await windowAfter({ position: a }),
          offer,
          rank(position) > rank(a) ? 'accept' : 'duplicate',
        );
      }
    },
  );

  const event = fc.record({
    producer: fc.constantFrom('a', 'b'),
    ahead: fc.constantFrom(0, 0, -1, 1, -2, 2),
    outcome: fc.constantFrom('stored', 'stored', 'writeFails', 'restart'),
  });
  const streams = fc.record({ positions: entries, events: fc.array(event, { maxLength: 30, size: 'medium' }) });
  law(
    'each entry is stored once and in order, despite repeats, losses, failed writes and restarts',
    streams,
    async (input) => {
      let window = new DedupWindow();
      const next = { a: 0, b: 0 };
      for (const { producer, ahead, outcome } of input.events) {
        const index = next[producer] + ahead;
        const [position, previous] = [input.positions[index], input.positions[index - 1]];
        if (position === undefined) continue;
        const expected = ahead === 0 ? 'accept' : ahead < 0 ? 'duplicate' : 'gap';
        const answer = await expectAnswer(window, { position, previous }, expected, producer);
        if (ahead === 0 && outcome !== 'writeFails') {
          await store(answer);
          next[producer]++;
        }
        if (outcome === 'restart') window = await restarted(window);
      }
    },
  );

  const hash = fc.integer({ min: 0, max: RING_END - 1 });
  const parts = fc.record({ whole: arbSourcePosition({ parts: 'never' }), part: hash, lower: hash });
  law('a batch that overlaps a stored part is refused, with the index of that part', parts, async (input) => {
    const { whole, part } = input;
    const window = await restarted(await windowAfter({ position: { ...whole, part } }));
    for (const lowestHash of [part, Math.min(part, input.lower)]) {
      const answer = await window.offer('a', { position: whole, lowestHash });
      checkEqual(answer, { type: 'partial', partial: part }, 'the messages of a stored part are not recognised');
    }
    await expectAnswer(window, { position: whole, lowestHash: part + 1 }, 'accept');
  });

  const changes = fc.record({ positions: entries, counts: fc.tuple(fc.nat({ max: 5 }), fc.nat({ max: 5 })) });
  const parentOf = async (positions: readonly SourcePosition[], range: HashRange, sourceRange = FULL_RANGE) => {
    return {
      range,
      window: await restarted(await windowAfter(...positions.map((position) => ({ position, sourceRange })))),
    };
  };
  const expectStored = async (window: Window, positions: readonly SourcePosition[], count: number) => {
    for (const [i, position] of positions.entries()) {
      await expectAnswer(window, { position }, i < count ? 'duplicate' : 'accept');
    }
  };

  law('after a split, a new segment recognises the entries of its parent', changes, async ({ positions, counts }) => {
    const child = await DedupWindow.inherit([await parentOf(positions.slice(0, counts[0]), FULL_RANGE)]);
    await expectStored(child, positions, counts[0]);
  });

  law('after a merge, an entry is a duplicate only if both parents have passed it', changes, async (input) => {
    const { positions, counts } = input;
    const parents = [
      await parentOf(positions.slice(0, counts[0]), LOWER),
      await parentOf(positions.slice(0, counts[1]), UPPER),
    ];
    await expectStored(await DedupWindow.inherit(parents), positions, Math.min(...counts));
  });

  law('a merge ignores a parent to which the source segment never sends', changes, async ({ positions, counts }) => {
    const parents = [await parentOf(positions.slice(0, counts[0]), LOWER, LOWER), await parentOf([], UPPER)];
    await expectStored(await DedupWindow.inherit(parents), positions, counts[0]);
  });

  law('a new segment accepts all chunks of a message that its parent has only in part', changes, async (input) => {
    const { positions } = input;
    const complete = Math.min(input.counts[0], positions.length - 1);
    const completeTo = positions[complete - 1] ?? null;
    const offers = positions.map((position, i) => (i < complete ? { position } : { position, completeTo }));
    const window = await restarted(await windowAfter(...offers));
    await expectStored(await DedupWindow.inherit([{ window, range: FULL_RANGE }]), positions, complete);
  });

  const parent = fc.record({ count: fc.nat({ max: 6 }), open: fc.subarray([0, 1, 2, 3, 4, 5], { maxLength: 2 }) });
  const histories = fc.record({ positions: entries, lower: parent, upper: parent, rounds: fc.nat({ max: 2 }) });
  law(
    'after merges and splits, the watermark and the floors cover exactly the stored messages',
    histories,
    async (input) => {
      const { positions } = input;
      const sides = [
        { ...input.lower, range: LOWER },
        { ...input.upper, range: UPPER },
      ];
      const parents = [];
      for (const { count, open, range } of sides)
        parents.push({
          range,
          window: await restarted(await windowAfter(...offersOf(positions.slice(0, count), open))),
        });
      let child = await restarted(await DedupWindow.inherit(parents));
      for (let round = 0; round < input.rounds; round++) {
        const half = async (range: HashRange) => ({
          range,
          window: await DedupWindow.inherit([{ window: child, range: FULL_RANGE }]),
        });
        child = await restarted(await DedupWindow.inherit([await half(LOWER), await half(UPPER)]));
      }
      // The new segment stores one entry after the other, which must not remove a floor too early.
      for (const [i, position] of positions.entries()) {
        const floors = await child.floors?.('a');
        const answer = await child.offer('a', { position });
        for (const { count, open, range } of sides) {
          const isStored = i < count && !open.includes(i);
          if (isStored && floors === undefined) continue;
          const isCovered =
            answer.type === 'duplicate' || (floors ?? []).some((floor) => covers(floor, range.start, position));
          const what = `the message at ${formatSourcePosition(position)} with the hash ${range.start}`;
          checkEqual(isCovered, isStored, `${what} would be ${isStored ? 'stored twice' : 'lost'}`);
        }
        if (answer.type === 'accept') await store(answer);
      }
      checkEqual((await child.floors?.('a'))?.length ?? 0, 0, 'floors stay after the watermark has reached them');
    },
  );

  law('parents whose ranges overlap leave no floor', changes, async ({ positions, counts }) => {
    const parents = [
      await parentOf(positions.slice(0, counts[0]), FULL_RANGE),
      await parentOf(positions.slice(0, counts[1]), FULL_RANGE),
    ];
    const floors = await (await DedupWindow.inherit(parents)).floors?.('a');
    checkEqual(floors?.length ?? 0, 0, 'a floor covers the keys of another partition');
  });
}

/** `open` has the indexes of the entries that begin a chunked message which stays incomplete, in ascending order. */
function offersOf(positions: readonly SourcePosition[], open: readonly number[]): Offer[] {
  const completeTo = positions[(open[0] ?? 0) - 1] ?? null;
  return positions.map((position, i) => {
    const incomplete = positions.filter((_, j) => j <= i && open.includes(j));
    return incomplete.length === 0 ? { position } : { position, completeTo, incomplete };
  });
}

function covers({ range, watermark, incomplete = [] }: DedupFloor, hash: number, position: SourcePosition): boolean {
  return contains(range, hash) && rank(position) <= rank(watermark) && !incomplete.map(rank).includes(rank(position));
}

/** The positions of some entries of a source segment, in order. */
function arbEntries(): fc.Arbitrary<readonly SourcePosition[]> {
  return fc
    .uniqueArray(arbSourcePosition({ parts: 'never' }), { minLength: 1, maxLength: 6, selector: rank })
    .map((positions) => positions.toSorted((a, b) => (rank(a) < rank(b) ? -1 : 1)));
}

/** One number that orders positions. A whole entry ends where its last part ends. */
function rank({ ledgerId, entryId, part = RING_END }: SourcePosition): bigint {
  return (ledgerId << 80n) | (entryId << 16n) | BigInt(part);
}

async function expectAnswer(
  window: TestedWindow,
  offer: Offer,
  type: OfferAnswer['type'],
  producer = 'a',
): Promise<OfferAnswer> {
  const answer = await window.offer(producer, offer);
  checkEqual(answer.type, type, `the answer to ${formatSourcePosition(offer.position)} is wrong`);
  return answer;
}

async function store(answer: OfferAnswer): Promise<void> {
  await (answer as Acceptance).commit();
}
