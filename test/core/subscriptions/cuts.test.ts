/**
 * Tests subscription failover on a model of two clusters that replicate a topic to each other. Writes, replication,
 * acknowledgements, segment creation and deletion, and process restarts interleave at random.
 */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  type Cut,
  Cuts,
  type SegmentBacklog,
  type SegmentContent,
  type SegmentCount,
} from '../../../src/core/subscriptions/index.js';

interface Entry {
  readonly id: number;
  readonly origin: 'a' | 'b';
  /** The number of messages in the entry. A marker, which consumers never see, has none. */
  readonly size: number;
}

/** The entries of a segment. The segment id is the index in the cluster's list of segments. */
interface Log {
  readonly entries: Entry[];
  state: 'active' | 'sealed' | 'deleted';
}

const newLog = (): Log => ({ entries: [], state: 'active' });

class World {
  readonly a = [newLog(), newLog()];
  readonly b = [newLog(), newLog()];
  /** The ids of acknowledged entries. */
  readonly acknowledged = new Set<number>();
  /** True if a segment with entries was deleted before it was counted. No bound can include its messages. */
  hasUncounted = false;
  private counted = new Map<number, number>();
  private written = 0;

  constructor(
    private readonly isInOrder: boolean,
    private readonly choices: number[],
  ) {}

  /** Copies at most `count` entries from one cluster to the other, in their order. */
  replicate(from: 'a' | 'b', count = Number.POSITIVE_INFINITY): void {
    const to = this[from === 'a' ? 'b' : 'a'];
    const known = new Set(to.flatMap(({ entries }) => entries.map(({ id }) => id)));
    for (const [segmentId, { entries }] of this[from].entries()) {
      const left = entries.filter(({ id, origin, size }) => origin === from && size > 0 && !known.has(id));
      this.activeLog(to, segmentId + 1).entries.push(...left.slice(0, count));
    }
  }

  pass(): void {
    for (let i = 0; i < 3; i++) {
      const choice = this.choices.shift() ?? 0;
      const side = choice % 2 === 0 ? 'a' : 'b';
      const kind = (choice >> 1) % 13;
      const pick = choice >> 5;
      if (kind < 4) {
        this.activeLog(this[side], pick).entries.push({ id: this.written++, origin: side, size: (pick >> 4) % 4 });
      } else if (kind < 6) this.replicate(side, pick % 3);
      else if (kind < 11) this.consume(pick);
      else if (kind === 11) this.replaceSegment(this[side], pick);
      else this.deleteSegments();
    }
  }

  /** Simulates a process restart, which resets the entry and message counters of cluster `a`. */
  restart(): void {
    this.hasUncounted = false;
    this.counted = new Map(this.present().map(([segmentId, { entries }]) => [segmentId, entries.length]));
  }

  counts(): ReadonlyMap<number, SegmentCount> {
    return new Map(
      Array.from(this.counted, ([segmentId, first]) => {
        const entries = (this.a[segmentId]?.entries ?? []).slice(first).filter(({ size }) => size > 0);
        return [segmentId, { entries: entries.length, messages: entries.reduce((sum, { size }) => sum + size, 0) }];
      }),
    );
  }

  contents(): ReadonlyMap<number, SegmentContent> {
    for (const [segmentId] of this.present()) if (!this.counted.has(segmentId)) this.counted.set(segmentId, 0);
    const counts = this.counts();
    return new Map(
      this.present().map(([segmentId, { entries }]) => {
        const count = counts.get(segmentId) ?? { entries: 0, messages: 0 };
        return [segmentId, { ...count, end: positionIn(entries) }];
      }),
    );
  }

  backlogs(): Map<number, SegmentBacklog> {
    return new Map(
      this.present().map(([segmentId, log]) => {
        // Markers never count towards the backlog, because the broker acknowledges them itself.
        const first = log.entries.findIndex((entry) => this.isLeft(entry));
        const entries = log.entries.filter((entry) => this.isLeft(entry)).length;
        const upTo = this.isInOrder ? 'inOrder' : positionIn(log.entries.slice(0, Math.max(first, 0)));
        return [segmentId, !this.isInOrder && entries === 0 ? { entries } : { entries, upTo }];
      }),
    );
  }

  private isLeft({ id, size }: Entry): boolean {
    return size > 0 && !this.acknowledged.has(id);
  }

  private present(): (readonly [number, Log])[] {
    return [...this.a.entries()].filter(([, { state }]) => state !== 'deleted');
  }

  private activeLog(logs: readonly Log[], pick: number): Log {
    const active = logs.filter(({ state }) => state === 'active');
    return active[pick % active.length] as Log;
  }

  private consume(pick: number): void {
    const left = this.a[pick % this.a.length]?.entries.filter((entry) => this.isLeft(entry)) ?? [];
    const chosen = this.isInOrder ? left.slice(0, pick % 5) : left.filter((_, index) => (pick >> index) & 1);
    for (const { id } of chosen) this.acknowledged.add(id);
  }

  private replaceSegment(logs: Log[], pick: number): void {
    this.activeLog(logs, pick).state = 'sealed';
    logs.push(newLog());
  }

  private deleteSegments(): void {
    for (const [segmentId, log] of this.a.entries()) {
      if (log.state !== 'sealed' || log.entries.some((entry) => this.isLeft(entry))) continue;
      log.state = 'deleted';
      this.hasUncounted ||= log.entries.length > 0 && !this.counted.has(segmentId);
    }
  }
}

/** The position of the last entry. The ledger id is the same for all entries. */
function positionIn(entries: readonly Entry[]) {
  return { ledgerId: 0n, entryId: BigInt(entries.length - 1) };
}

it.each([
  ['in order', true],
  ['in any order', false],
])(
  'a subscription that acknowledges %s never skips messages on the other cluster, and repeats no more of them than announced',
  (_, isInOrder) => {
    let passed = 0;
    fc.assert(
      fc.property(fc.array(fc.nat(2 ** 20), { minLength: 100, maxLength: 400 }), (choices) => {
        const world = new World(isInOrder, choices);
        let cuts = new Cuts();
        let known: Cut['ends'] = new Map();
        const takeCut = () => {
          const before = world.counts();
          world.pass();
          world.replicate('a');
          const ends = new Map(Array.from(world.b, ({ entries }, segmentId) => [segmentId, positionIn(entries)]));
          world.pass();
          world.replicate('b');
          world.pass();
          cuts.add({ before, ends, after: world.contents() });
          world.pass();
        };
        while (choices.length > 0) {
          const choice = choices.shift() ?? 0;
          if (choice % 16 === 0) {
            cuts = new Cuts();
            world.restart();
          }
          const isLate = choice % 2 === 1;
          if (!isLate) takeCut();
          const earlier = world.counts();
          world.pass();
          const backlogs = world.backlogs();
          const acknowledged = new Set(world.acknowledged);
          if (isLate) takeCut();
          known = cuts.acknowledgedEnds(earlier, backlogs) ?? known;
          let repeats = 0;
          for (const [segmentId, { entries }] of world.b.entries()) {
            const next = Number(known.get(segmentId)?.entryId ?? -1n) + 1;
            const skipped = entries.slice(0, next).filter(({ id, size }) => size > 0 && !world.acknowledged.has(id));
            expect(skipped).toEqual([]);
            for (const { id, size } of entries.slice(next)) if (acknowledged.has(id)) repeats += size;
          }
          world.pass();
          const announced = cuts.repeats(world.counts(), backlogs);
          if (announced === undefined || world.hasUncounted) continue;
          passed++;
          expect(announced).toBeGreaterThanOrEqual(repeats);
        }
      }),
    );
    expect(passed).toBeGreaterThan(200);
  },
);

const contentOf = (entries: number) =>
  new Map([[0, { entries, messages: entries, end: { ledgerId: 0n, entryId: BigInt(entries - 1) } }]]);
const cutAt = (entries: number) => {
  const contents = contentOf(entries);
  return { before: contents, ends: new Map([[0, { ledgerId: 1n, entryId: BigInt(entries - 1) }]]), after: contents };
};

it('when the topic snapshots kept for subscription failover exceed their limit, the newest snapshot is not evicted', () => {
  const cuts = new Cuts();
  for (let entries = 1; entries <= 1_001; entries++) cuts.add(cutAt(entries));
  const ends = cuts.acknowledgedEnds(contentOf(1_001), new Map([[0, { entries: 0 }]]));
  expect(ends?.get(0)?.entryId).toBe(1_000n);
});

it('subscription failover does not mistake a new segment, which has no reported backlog yet, for a fully consumed one', () => {
  const cuts = new Cuts();
  cuts.add(cutAt(1));
  expect(cuts.acknowledgedEnds(new Map(), new Map())).toBeUndefined();
  expect(cuts.acknowledgedEnds(contentOf(1), new Map())?.size).toBe(1);
});

it('the number of messages that a failover would redeliver is unknown while a new segment has no message count', () => {
  const cuts = new Cuts();
  cuts.add(cutAt(5));
  const backlogs = new Map([[0, { entries: 0 }]]);
  cuts.acknowledgedEnds(contentOf(5), backlogs);
  expect(cuts.repeats(contentOf(7), backlogs)).toBe(2);
  expect(cuts.repeats(contentOf(7), new Map([...backlogs, [1, { entries: 0 }]]))).toBeUndefined();
});
