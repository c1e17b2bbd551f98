/** A mirror must keep each message that consumers may not have processed. These are the states in which the source hides that. */
import { describe, expect, it } from 'vitest';
import { follower, type Log, type Stored, threeLogs } from './twin-logs.js';

const idsOf = (entries: readonly Stored[]) => entries.map(({ id }) => id);

async function running() {
  const [east, west] = threeLogs(2);
  const round = follower(east, west);
  await round();
  return { east, west, round };
}

function consumeAndDelete(log: Log): void {
  log.consume(log.open);
  log.roll();
  log.trim();
}

describe.each([
  ['the same follower', false],
  ['a new follower', true],
])('%s keeps on the mirror', (_, restarts) => {
  /** The messages that are open on `west` after some more rounds. */
  const keptAfter = async ({ east, west, round }: Awaited<ReturnType<typeof running>>) => {
    const next = restarts ? follower(east, west) : round;
    for (let i = 0; i < 3; i++) await next();
    return idsOf(west.open);
  };

  it.each(['east', 'west'] as const)(
    'the messages of %s that a restore has taken from the source, which has deleted that ledger since',
    async (writer) => {
      const stage = await running();
      const { east, west, round } = stage;
      stage[writer].publish(3);
      const taken = stage[writer].send(writer === 'east' ? west : east);
      await round();
      east.restore();
      await round();
      east.publish(1);
      consumeAndDelete(east);
      expect(await keptAfter(stage)).toEqual(idsOf(taken));
    },
  );

  it.each(['east', 'west'] as const)('the messages of %s from before the source was created again', async (writer) => {
    const stage = await running();
    const { east, west } = stage;
    stage[writer].publish(3);
    const taken = stage[writer].send(writer === 'east' ? west : east);
    east.recreate();
    east.publish(2);
    east.send(west);
    east.consume(east.open);
    expect(await keptAfter(stage)).toEqual(idsOf(taken));
  });

  it('the copies whose positions a restored source has given to consumed messages', async () => {
    const stage = await running();
    const { east, west, round } = stage;
    east.publish(3);
    const taken = east.send(west);
    await round();
    east.restore();
    east.publish(5);
    east.send(west);
    east.consume(east.open);
    expect(await keptAfter(stage)).toEqual(idsOf(taken));
  });

  it('new messages at the positions that were acknowledged before a restore of the mirror', async () => {
    const stage = await running();
    const { east, west, round } = stage;
    east.publish(5);
    east.send(west);
    east.consume(east.open);
    await round();
    west.restore();
    east.publish(3);
    east.send(west);
    east.consume(east.open.slice(0, 1));
    expect(await keptAfter(stage)).toEqual(idsOf(east.open));
  });

  it('its own messages that are still on their way when the source deletes a ledger', async () => {
    const stage = await running();
    const { east, west } = stage;
    west.publish(5);
    west.send(east, 2);
    consumeAndDelete(east);
    expect(await keptAfter(stage)).toEqual(idsOf(west.entries.slice(2)));
  });

  it('a lost message of a time from which the source has deleted nothing', async () => {
    const stage = await running();
    const { east, west } = stage;
    east.publish(1);
    consumeAndDelete(east);
    east.publish(1);
    west.publish(2, 20_000);
    const lost = west.send(east, 1, 'lost');
    west.send(east);
    east.consume(east.open);
    expect(await keptAfter(stage)).toEqual(idsOf(lost));
  });

  it('a message that its producer has kept from the source', async () => {
    const stage = await running();
    const { east, west } = stage;
    west.publish(1, 10, 0, { replicateTo: ['west'] });
    const local = west.send(east, 1, 'lost');
    west.publish(1, 10, 0, { replicateTo: ['west', 'east'] });
    west.send(east);
    consumeAndDelete(east);
    expect(await keptAfter(stage)).toEqual(idsOf(local));
  });
});

describe('a follower', () => {
  it('keeps a message that is lost after the last deletion of the source', async () => {
    const { east, west, round } = await running();
    west.publish(1);
    west.send(east);
    consumeAndDelete(east);
    for (let i = 0; i < 3; i++) await round();
    west.publish(2);
    const lost = west.send(east, 1, 'lost');
    west.send(east);
    east.consume(east.open);
    await round();
    expect(idsOf(west.open)).toEqual(idsOf(lost));
  });

  it('keeps copies without a position, and says why', async () => {
    const { east, west } = await running();
    east.isOld = true;
    east.publish(3);
    east.send(west);
    east.consume(east.open);
    const round = follower(east, west);
    expect(await round()).toMatchObject({ messages: 0, unproven: 3, lacksPositions: true });
    for (const entry of west.open) entry.isAcknowledged = true;
    expect(await round()).toMatchObject({ unproven: 0, lacksPositions: false });
  });

  it('does not trust a position in the copy of an old broker, because a retry can have passed it on', async () => {
    const { east, west } = await running();
    east.publish(3);
    east.send(west);
    east.consume(east.open);
    east.isOld = true;
    expect(await follower(east, west)()).toMatchObject({ messages: 0, lacksPositions: true });
  });

  it('acknowledges the copies whose originals are consumed and deleted', async () => {
    const { east, west, round } = await running();
    east.publish(3);
    consumeAndDelete(east);
    east.publish(2);
    east.send(west);
    expect(await round()).toMatchObject({ messages: 3, unproven: 0 });
  });

  it('forgets what the source had acknowledged before the application has sought backwards', async () => {
    const { east, west, round } = await running();
    west.publish(1);
    west.send(east);
    east.consume(east.open);
    await round();
    for (const log of [east, west]) for (const entry of log.entries) entry.isAcknowledged = false;
    expect(await round()).toMatchObject({ messages: 0 });
  });

  it('does not report a skip for a message that its producer has kept from the mirror', async () => {
    const { east, west, round } = await running();
    east.publish(1, 10, 0, { replicateTo: ['east'] });
    east.send(west, 1, 'lost');
    east.publish(2);
    east.send(west);
    east.consume(east.open.slice(1));
    for (let i = 0; i < 4; i++) expect(await round()).toMatchObject({ skips: false });
  });

  it('acknowledges again what a crash of the mirror has forgotten', async () => {
    const { east, west, round } = await running();
    east.publish(5);
    east.send(west);
    east.consume(east.open.slice(1));
    await round();
    for (const entry of west.entries) entry.isAcknowledged = false;
    expect(await round()).toMatchObject({ messages: 4 });
  });

  it('reports that a failover would skip messages after the application has sought backwards', async () => {
    const { east, west, round } = await running();
    west.publish(4);
    west.send(east);
    east.consume(east.open);
    expect(await round()).toMatchObject({ messages: 4, skips: false });
    for (const entry of east.entries) entry.isAcknowledged = false;
    await round();
    expect(await round()).toMatchObject({ messages: 0, skips: true });
  });

  it('reports that a failover would skip messages as soon as the mirror has dropped them', async () => {
    const { east, west, round } = await running();
    east.publish(4);
    east.send(west);
    for (let i = 0; i < 4; i++) expect(await round()).toMatchObject({ skips: false });
    for (const entry of west.entries.slice(0, 2)) entry.isAcknowledged = true;
    expect(await round()).toMatchObject({ skips: true });
  });

  it('counts the messages of batches and the gaps, and notices a first entry that stays', async () => {
    const { east, west, round } = await running();
    east.publish(6, 10, 0, { messages: 10 });
    east.send(west);
    east.consume(east.open.filter((_, index) => [1, 3, 4].includes(index)));
    const unsynced = { messages: 30, hasGaps: true, publishedAtMs: east.entries[4]?.id };
    expect(await round()).toMatchObject({ entries: 3, messages: 30, ranges: 2, isStill: true, unsynced });
    east.consume(east.open);
    expect(await round()).toMatchObject({ entries: 3, ranges: 0, isStill: false, unsynced: { hasGaps: false } });
    expect(await round()).toMatchObject({ messages: 0, added: [], isStill: false });
  });

  it('finds the repaired copies of processed messages at the end of a long backlog', async () => {
    const { east, west, round } = await running();
    east.publish(4);
    const lost = east.send(west, 4, 'lost');
    east.consume(lost.slice(0, 2));
    east.publish(700);
    east.send(west);
    for (let i = 0; i < 2; i++) await round();
    east.repair(west, lost);
    expect(await round()).toMatchObject({ messages: 2 });
    east.consume(lost.slice(2));
    expect(await round()).toMatchObject({ messages: 2 });
  });
});
