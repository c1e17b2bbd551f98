/** During a rolling upgrade, loops and stores of the last release and of today work on the same log at once. */
import * as today from 'isthmus/forwarding';
import { describe, expect, it } from 'vitest';
import { LAST_RELEASE } from '../../scripts/releases.js';
import { seededRandom } from '../../src/testing/lossy-network.js';
import { cases } from '../support/cases.js';
import { VirtualTime } from '../support/virtual-time.js';
import { forwardingOf } from './released-forwarding.js';
import type { Layout } from './sample-log.js';

type Version = typeof today;

const KEYS = 12;
const ROUNDS = 8;
const RECORDS_PER_ROUND = 10;
/** A record is its position. */
const FORMAT = { hashOf: (record: number) => (record % KEYS) * 5_003, positionOf: (record: number) => record };

interface Segment {
  readonly range: today.HashRange;
  readonly windows: Map<string, today.SourceWindow>;
}

/** A store with two segments or partitions. Each call names the version that serves it. */
class Store {
  readonly records: number[] = [];
  private readonly active = new Map<number, Segment>();
  private nextId = 0;

  constructor(private readonly hasPartitions: boolean) {
    this.cutAt(0x8000, today);
  }

  layout(): Layout {
    if (this.hasPartitions) return { partitions: 2 };
    return Array.from(this.active, ([segmentId, { range }]) => ({ segmentId, range }));
  }

  /** Replaces both segments, which is a split and a merge at once. */
  cutAt(hash: number, version: Version): void {
    const parents = [...this.active.values()].flatMap(({ windows }) => [...windows.values()]);
    this.active.clear();
    for (const range of [
      { start: 0, end: hash - 1 },
      { start: hash, end: 0xffff },
    ]) {
      const windows = new Map(version.inheritWindows(parents, range).map((window) => [window.source, window]));
      this.active.set(this.nextId++, { range, windows });
    }
  }

  storeSpan(offer: today.SpanOffer<number>, version: Version) {
    const kept = this.active.get(offer.segmentId)?.windows;
    if (kept === undefined) return 'sealed' as const;
    const { records = [], window, answer } = version.admitSpan(offer, kept.get(offer.source), { ...FORMAT, nowMs: 1 });
    kept.set(offer.source, window);
    this.records.push(...records);
    return answer;
  }

  storeSpans(segmentId: number, offers: readonly today.SpanOffer<number>[], version: Version) {
    const kept = this.active.get(segmentId)?.windows;
    if (kept === undefined) return 'sealed' as const;
    const { batches, windows, answers } = version.admitSpans(offers, kept.values(), { ...FORMAT, nowMs: 1 });
    for (const window of windows) kept.set(window.source, window);
    this.records.push(...batches.flatMap(({ records }) => records));
    return answers;
  }
}

interface Fleet {
  readonly loops: readonly Version[];
  readonly stores: readonly Version[];
  readonly hasPartitions: boolean;
}

const overTheWire = <Value>(value: Value): Value => JSON.parse(JSON.stringify(value));

/**
 * Two loops copy a growing log. In each round, one is replaced. Calls overtake each other, and answers get lost. Returns the stored
 * records, and each report or result that these faults do not explain.
 */
async function runFleet(fleet: Fleet, seed: number) {
  const random = seededRandom(seed);
  const pick = <Item>(list: readonly Item[]) => list[Math.floor(random() * list.length)] as Item;
  const time = new VirtualTime();
  const store = new Store(fleet.hasPartitions);
  const written: number[] = [];
  const alarms: string[] = [];
  let cursor: today.SourceLog<number>['cursor'] = { startAfter: -1 };

  async function call<Answer>(serve: () => Answer): Promise<Answer> {
    await time.wait(pick([0, 50, 100]));
    const answer = serve();
    if (random() < 0.05) throw new Error('the answer is lost');
    return overTheWire(answer);
  }

  const destination: today.SpanDestination<number> & today.TopicDestination<number> = {
    ...FORMAT,
    layout: () => call(() => store.layout()),
    storeSpan: (offer) => call(() => store.storeSpan(overTheWire(offer), pick(fleet.stores))),
    storeSpans: (segmentId, offers) => call(() => store.storeSpans(segmentId, overTheWire(offers), pick(fleet.stores))),
  };

  function onError({ message }: Error): void {
    if (!/the answer is lost|sealed/.test(message)) alarms.push(message);
  }

  async function forward(version: Version, signal: AbortSignal): Promise<void> {
    const log: today.SourceLog<number> = {
      source: 'till',
      cursor,
      ...(fleet.hasPartitions && { sourceRange: { start: 0, end: 0 }, sourcePartitions: 3 }),
      read: (after) => call(() => ({ records: written.filter((one) => one > after).slice(0, 4), bytes: 100 })),
      lastPosition: async () => written.length - 1,
      saveCursor(position) {
        cursor = position;
      },
    };
    const options = { wait: time.wait, signal, onError };
    if (random() < 0.5) return version.forwardTopic(() => [log], destination, options);
    const { type } = await version.forwardLog(log, destination, options);
    if (type !== 'aborted') alarms.push(`forwardLog has resolved with ${JSON.stringify(type)}`);
  }

  const running: AbortController[] = [];
  const ends: Promise<unknown>[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    if (running.length === 2) running.shift()?.abort();
    const controller = new AbortController();
    running.push(controller);
    const version = fleet.loops[round % fleet.loops.length] as Version;
    ends.push(forward(version, controller.signal).catch((error: unknown) => alarms.push(String(error))));
    for (let i = 0; i < RECORDS_PER_ROUND; i++) written.push(written.length);
    await time.run(time.wait(pick([100, 400, 1_200])));
    if (!fleet.hasPartitions && random() < 0.4) store.cutAt(pick([0x2000, 0x8000, 0xb000]), pick(fleet.stores));
  }
  const isConfirmed = () => cursor === BigInt(written.length - 1);
  while (!isConfirmed() && time.nowMs < 60_000) await time.run(time.wait(1_000));
  for (const controller of running) controller.abort();
  await time.run(Promise.all(ends));
  return { written, stored: store.records, alarms };
}

/** The sort is stable, so it keeps the order within each key. */
const byKey = (records: readonly number[]) => records.toSorted((a, b) => (a % KEYS) - (b % KEYS));

const old = await forwardingOf(LAST_RELEASE);

describe('beside the last release, each record is stored once and in order', () => {
  describe.each(['ranges', 'partitions'])('in %s', (kind) => {
    it.each([
      ['old loops and new stores', [old], [today]],
      ['new loops and old stores', [today], [old]],
      ['both loops and both stores at once', [old, today], [old, today]],
    ])('by %s', async (_, loops, stores) => {
      const fleet = { loops, stores, hasPartitions: kind === 'partitions' };
      for (let seed = 1; seed <= cases(24); seed++) {
        const { written, stored, alarms } = await runFleet(fleet, seed);
        expect([byKey(stored), alarms], `seed ${seed}`).toEqual([byKey(written), []]);
      }
    });
  });
});
