/** The transfer of positions between clusters that copy a topic themselves: what it acknowledges, and what it reads for that. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { cases } from '../../../../support/cases.js';
import { follower, type Log, type Stored, threeLogs } from './twin-logs.js';

const KINDS = [
  'publish',
  'publish',
  'marker',
  'send',
  'send',
  'twice',
  'lose',
  'ack',
  'ack',
  'ackSome',
  'roll',
] as const;
const step = fc.record({
  kind: fc.constantFrom(...KINDS, 'trim', 'restart', 'begin', 'commit', 'round', 'round', 'round'),
  cluster: fc.nat(2),
  other: fc.nat(2),
  count: fc.constantFrom(1, 2, 7, 120, 700),
  stepMs: fc.constantFrom(1, 500),
});

function acknowledge(entries: readonly Stored[]): void {
  for (const entry of entries) entry.isAcknowledged = true;
}

describe('a follower of twins', () => {
  it('gives a mirror all consumed messages, and a lost one only if its copy may have been deleted', async () => {
    const course = fc.asyncProperty(fc.array(step, { minLength: 10, maxLength: 60 }), async (steps) => {
      const logs = threeLogs();
      const [east, west] = logs;
      const consumed = new Set<number | undefined>([undefined]);
      const consume = (entries: readonly Stored[]) => {
        east.consume(entries);
        for (const { id } of entries) consumed.add(id);
      };
      const lost = new Set<number | undefined>();
      let isHidden = false;
      let round = follower(east, west);
      await round();
      await round();
      const check = async () => {
        await round();
        const mayGo = ({ id }: Stored) => consumed.has(id) || (isHidden && lost.has(id));
        expect(west.entries.filter((one) => one.isAcknowledged && !mayGo(one)).map(({ id }) => id)).toEqual([]);
      };
      for (const { kind, cluster, other, count, stepMs } of steps) {
        const [log, to] = [logs[cluster] as Log, logs[other] as Log];
        if (kind === 'publish') log.publish(count, stepMs);
        if (kind === 'marker') log.addMarker();
        if (kind === 'send') for (const one of logs) log.send(one, count);
        if (kind === 'twice') log.send(to, count, kind);
        if (kind === 'lose') for (const { id } of log.send(to, count, 'lost')) if (to === east) lost.add(id);
        isHidden ||= kind === 'trim' || kind === 'restart';
        if (kind === 'ack') consume(east.open.slice(other, other + count));
        if (kind === 'ackSome') consume(east.open.slice(count).filter((_, index) => index % 3 > 0));
        if (kind === 'roll') log.roll();
        if (kind === 'begin' && log === west) log.openTransaction ??= log.entries.at(-1);
        if (kind === 'commit') log.openTransaction = undefined;
        if (kind === 'trim') east.trim();
        if (kind === 'restart') round = follower(east, west);
        if (kind === 'round') await check();
      }
      west.openTransaction = undefined;
      for (const from of logs) for (const to of logs) from.send(to);
      consume(east.open.slice(1));
      await check();
      const kept = new Set(east.entries.flatMap(({ id, isAcknowledged }) => (isAcknowledged ? [id] : [])));
      const open = new Set(east.open.map(({ id }) => id));
      const isProven = ({ id, origin }: Stored) =>
        id !== undefined &&
        (origin === 'east' ? !open.has(id) : kept.has(id) || (origin === 'west' && consumed.has(id) && !open.has(id)));
      expect(
        west.open
          .filter(isProven)
          .map(({ id, origin }) => `${origin} ${id}`)
          .slice(0, 3),
      ).toEqual([]);
    });
    await fc.assert(course, { numRuns: cases(160) });
  }, 120_000);

  it.each(['east', 'west'])(
    'reads only what is newly acknowledged of a long backlog that %s has written',
    async (writer) => {
      const [east, west] = threeLogs();
      const [from, to] = writer === 'east' ? [east, west] : [west, east];
      from.publish(60_000, 100);
      from.send(to);
      // Half of it is retained, and one old message stays open.
      for (const log of [east, west]) acknowledge(log.entries.slice(0, 30_000));
      acknowledge(east.entries.slice(30_001, 30_100));
      const round = follower(east, west);
      await round();
      expect(east.reads + west.reads).toBeLessThan(3_000);
      for (let start = 30_100; start < 35_000; start += 100) {
        [east.reads, west.reads] = [0, 0];
        acknowledge(east.entries.slice(start, start + 100));
        expect(await round()).toMatchObject({ messages: 100, unproven: 0, skips: false });
        expect(east.reads + west.reads).toBeLessThan(1_200);
      }
      [east.reads, west.reads] = [0, 0];
      await round();
      expect([east.reads + west.reads, west.open.length]).toEqual([0, east.open.length]);
    },
  );

  it('leaves no gap at the markers of the standby, which readers never get', async () => {
    const [east, west] = threeLogs();
    const round = follower(east, west);
    for (let i = 0; i < 30; i++) {
      east.publish(3);
      east.send(west);
      west.addMarker();
      acknowledge(east.open.slice(1, -1));
      await round();
    }
    expect(west.open.map(({ id }) => id)).toEqual(east.open.map(({ id }) => id));
  });

  it('acknowledges up to an open transaction on the standby, reports it, and follows the rest after its end', async () => {
    const [east, west] = threeLogs();
    const round = follower(east, west);
    east.publish(4);
    east.send(west, 2);
    west.publish(1);
    west.openTransaction = west.entries.at(-1);
    east.send(west);
    acknowledge(east.open);
    expect(await round()).toMatchObject({ messages: 2, isBlocked: false });
    expect(await round()).toMatchObject({ messages: 0, isBlocked: true });
    expect(west.open).toHaveLength(3);
    west.openTransaction = undefined;
    expect(await round()).toMatchObject({ messages: 2, isBlocked: false });
    expect(west.open.map(({ origin }) => origin)).toEqual(['west']);
  });

  it('returns to a twin that the standby has held back when the source acknowledged it', async () => {
    const [east, west, north] = threeLogs();
    const round = follower(east, west);
    north.publish(1);
    for (const log of [east, west]) north.send(log);
    await round();
    west.openTransaction = west.entries[0];
    acknowledge(east.open);
    await round();
    expect(west.open).toHaveLength(1);
    west.openTransaction = undefined;
    await round();
    expect(west.open).toEqual([]);
  });

  it('follows while a transaction stays open on the source', async () => {
    const [east, west] = threeLogs();
    const round = follower(east, west);
    east.publish(4);
    east.send(west, 3);
    east.openTransaction = east.entries.at(-1);
    for (const entry of east.entries.slice(0, 3)) {
      acknowledge([entry]);
      expect(await round()).toMatchObject({ messages: 1, isBlocked: false, skips: false });
    }
    expect(await round()).toMatchObject({ messages: 0, isBlocked: false, skips: false });
  });

  it('acknowledges the copies that the source has deleted unread', async () => {
    const [east, west] = threeLogs();
    const round = follower(east, west);
    west.publish(5);
    west.send(east);
    expect(await round()).toMatchObject({ messages: 0, unproven: 0 });
    east.consume(east.open);
    east.roll();
    east.trim();
    west.publish(2);
    expect(await round()).toMatchObject({ messages: 5, unproven: 0 });
  });

  it('takes no copy for deleted if its origin writes no source positions', async () => {
    const [east, west] = threeLogs();
    west.isOld = true;
    const round = follower(east, west);
    west.publish(5);
    west.send(east);
    await round();
    east.consume(east.open);
    east.roll();
    east.trim();
    west.publish(2);
    expect(await round()).toMatchObject({ messages: 0 });
  });

  it('finds deleted copies although the source begins with late copies of a third cluster', async () => {
    const [east, west, north] = threeLogs();
    north.publish(150, 1_000);
    west.publish(3);
    west.send(east);
    acknowledge(east.open);
    east.roll();
    east.trim();
    north.send(east);
    expect(await follower(east, west)()).toMatchObject({ messages: 3 });
  });

  it('reports a skipped message although many markers follow it on the standby', async () => {
    const [east, west] = threeLogs();
    east.publish(1);
    east.send(west);
    for (let i = 0; i < 300; i++) west.addMarker();
    acknowledge(west.open);
    expect(await follower(east, west)()).toMatchObject({ skips: true });
  });

  it('keeps a late copy that is deep in the backlog of the source', async () => {
    const [east, west] = threeLogs();
    west.publish(3);
    east.publish(300);
    west.send(east);
    expect(await follower(east, west)()).toMatchObject({ messages: 0 });
  });

  it('keeps a message that it has seen the replicator lose, also after a deletion and a restart', async () => {
    const [east, west] = threeLogs();
    const round = follower(east, west);
    west.publish(3);
    for (const fate of ['once', 'lost', 'once'] as const) west.send(east, 1, fate);
    acknowledge(east.open);
    await round();
    await round();
    east.roll();
    east.trim();
    await round();
    await follower(east, west)();
    expect(west.open).toEqual([west.entries[1]]);
  });
});
