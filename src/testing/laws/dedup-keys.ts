import * as fc from 'fast-check';
import type { Offer } from '../../modules/dedup-keys/index.js';
import { formatSourcePosition, type SourcePosition } from '../../modules/entry/index.js';
import { cutRange, FULL_RANGE, type HashRange, overlaps, RING_END } from '../../modules/ring/index.js';
import { arbSourcePosition } from '../positions.js';
import { checkEqual, type RegisterTest } from '../suite/index.js';
import { historyLaw } from './dedup-history.js';
import {
  arbEntries,
  type DedupKeys,
  expectAnswer,
  hasMessage,
  offersOf,
  rank,
  reopened,
  store,
  type TestedWindow,
} from './dedup-model.js';
import { frontierLaws } from './frontiers.js';
import { lawsOf } from './law.js';

const LOWER: HashRange = { start: 0, end: 0x7fff };
const UPPER: HashRange = { start: 0x8000, end: RING_END };

/**
 * Registers the laws of the dedup keys as property tests: a segment stores each entry and each part once and in order, whatever is
 * repeated or lost, and a segment that replaces others never refuses an entry that they have not stored. A `Frontier`, if you give
 * one, must say exactly which messages it has, through joins, its text and `compact`.
 *
 * @example
 * ```ts
 * testDedupKeys({ producerKey: myProducerKey, DedupWindow: MyWindow }, it);
 * ```
 */
export function testDedupKeys<Window extends TestedWindow>(keys: DedupKeys<Window>, test: RegisterTest): void {
  const law = lawsOf('dedup keys', test);
  const { DedupWindow } = keys;
  const restarted = (window: Window) => reopened(keys, window);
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
        const offer = { position, previous: undefined, lowestHash: position.part ?? RING_END };
        await expectAnswer(
          await windowAfter({ position: a, previous: undefined }),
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
    const window = await restarted(await windowAfter({ position: { ...whole, part }, previous: undefined }));
    for (const lowestHash of [part, Math.min(part, input.lower)]) {
      const answer = await window.offer('a', { position: whole, previous: undefined, lowestHash });
      checkEqual(answer, { type: 'partial', partial: part }, 'the messages of a stored part are not recognised');
    }
    await expectAnswer(window, { position: whole, previous: undefined, lowestHash: part + 1 }, 'accept');
  });

  const changes = fc.record({ positions: entries, counts: fc.tuple(fc.nat({ max: 5 }), fc.nat({ max: 5 })) });
  const parentOf = async (positions: readonly SourcePosition[], range: HashRange, sourceRange = FULL_RANGE) => {
    return {
      range,
      window: await restarted(
        await windowAfter(...positions.map((position) => ({ position, previous: undefined, sourceRange }))),
      ),
    };
  };
  const expectStored = async (window: Window, positions: readonly SourcePosition[], count: number) => {
    for (const [i, position] of positions.entries()) {
      await expectAnswer(window, { position, previous: undefined }, i < count ? 'duplicate' : 'accept');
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

  // The last two end at the first hash of the second quarter, and begin at its last.
  const sourceRange = fc.constantFrom(
    undefined,
    LOWER,
    UPPER,
    { start: 0, end: 0x4000 },
    { start: 0x7fff, end: RING_END },
  );
  const claim = fc.record({
    count: fc.constantFrom(0, 0, 1, 2, 3),
    own: fc.option(fc.record({ sourceRange }), { freq: 2 }),
  });
  const claims = fc.record({ positions: arbEntries(3), sourceRange, parents: fc.tuple(claim, claim, claim) });
  law(
    'a parent that knows a producer always counts, and others unless all agree on a source range',
    claims,
    async (input) => {
      const quarters = cutRange(FULL_RANGE, [0x4000, 0x8000]);
      const parents = input.parents.map(({ count, own }, i) => {
        return { count, sourceRange: (own ?? input).sourceRange, range: quarters[i] as HashRange };
      });
      const [agreed, ...others] = new Set(parents.filter(({ count }) => count > 0).map((one) => one.sourceRange));
      const source = (others.length === 0 && agreed) || FULL_RANGE;
      const counted = parents.filter(({ count, range }) => count > 0 || overlaps(range, source));
      const windows = [];
      for (const { count, range, sourceRange } of parents) {
        const offers = input.positions
          .slice(0, count)
          .map((position) => ({ position, previous: undefined, sourceRange }));
        windows.push({ range, window: await restarted(await windowAfter(...offers)) });
      }
      await expectStored(
        await DedupWindow.inherit(windows),
        input.positions,
        Math.min(...counted.map(({ count }) => count)),
      );
    },
  );

  law('a new segment accepts all chunks of a message that its parent has only in part', changes, async (input) => {
    const { positions } = input;
    const complete = Math.min(input.counts[0], positions.length - 1);
    const completeTo = positions[complete - 1] ?? null;
    const offers = positions.map((position, i) => ({
      position,
      previous: undefined,
      ...(i >= complete && { completeTo }),
    }));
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
        const answer = await child.offer('a', { position, previous: undefined });
        for (const { count, open, range } of sides) {
          const isStored = i < count && !open.includes(i);
          if (isStored && floors === undefined) continue;
          const isCovered =
            answer.type === 'duplicate' || (floors ?? []).some((floor) => hasMessage(floor, range.start, position));
          const what = `the message at ${formatSourcePosition(position)} with the hash ${range.start}`;
          checkEqual(isCovered, isStored, `${what} would be ${isStored ? 'stored twice' : 'lost'}`);
        }
        if (answer.type === 'accept') await store(answer);
      }
      checkEqual((await child.floors?.('a'))?.length ?? 0, 0, 'floors stay after the watermark has reached them');
    },
  );

  historyLaw(keys, law);

  law('a checksum stays with the position of its entry, through restarts and merges', histories, async (input) => {
    const { positions } = input;
    if (new DedupWindow().checksum === undefined) return;
    const parents = [];
    const handedOn = [];
    for (const [{ count, open }, range] of [
      [input.lower, LOWER],
      [input.upper, UPPER],
    ] as const) {
      const offers = offersOf(positions.slice(0, count), open).map((offer, checksum) => ({ ...offer, checksum }));
      parents.push({ range, window: await restarted(await windowAfter(...offers)) });
      handedOn.push({ last: Math.min(offers.length, ...open) - 1, isStoredLast: offers.length <= Math.min(...open) });
    }
    const child = await restarted(await DedupWindow.inherit(parents));
    const last = Math.min(...handedOn.map((one) => one.last));
    // A parent that goes back before a chunked message does not know the checksum there. Of two equal parents, either may count.
    const allowed = handedOn
      .filter((one) => one.last === last)
      .map((one) => (one.isStoredLast && last >= 0 ? last : undefined));
    const found = await child.checksum?.('a');
    checkEqual(found, allowed.includes(found) ? found : allowed[0], 'the checksum of the watermark is wrong');
    for (const { watermark, checksum } of (await child.floors?.('a')) ?? [])
      checkEqual(checksum, positions.map(rank).indexOf(rank(watermark)), 'the checksum of a floor is wrong');
  });

  law('parents whose ranges overlap leave no floor', changes, async ({ positions, counts }) => {
    const parents = [
      await parentOf(positions.slice(0, counts[0]), FULL_RANGE),
      await parentOf(positions.slice(0, counts[1]), FULL_RANGE),
    ];
    const floors = await (await DedupWindow.inherit(parents)).floors?.('a');
    checkEqual(floors?.length ?? 0, 0, 'a floor covers the keys of another partition');
  });

  if (keys.Frontier !== undefined) frontierLaws(keys.Frontier, law);
}
