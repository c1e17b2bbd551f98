import { expect, it, onTestFinished } from 'vitest';
import { startPostgres } from '../../../scripts/postgres/server.js';
import { judge, NO_FAULTS, type StoredRow } from './three-brokers/judge.js';
import { runThreeBrokers } from './three-brokers/run.js';

const size =
  process.env.ISTHMUS_CASES === 'all' ? { topics: 1_000, writesPerTopic: 2 } : { topics: 24, writesPerTopic: 5 };

it(`three brokers with ${size.topics} topics end with each surviving message once and in order, after a change-over, kills and a failover`, async () => {
  await runThreeBrokers(size);
}, 1_800_000);

it('the judge of the three brokers finds each kind of fault', async () => {
  const server = await startPostgres({ fsync: 'off' });
  onTestFinished(server.stop);
  const message = { origin: 'east', topic: 'orders' };
  const produced = ['a', 'b'].map((data) => ({ ...message, data, isAcknowledged: true }));
  const rows = (cluster: string, log: string): StoredRow[] =>
    [...log].map((data, place) => ({ ...message, cluster, place, data }));
  async function kindsOf(east: string, west: string, dropped: { data: string }[] = []) {
    const stored = [...rows('east', east), ...rows('west', west)];
    const faults = await judge(server.url, { clusters: ['east', 'west'], stored, produced, dropped });
    return Object.keys(NO_FAULTS).filter((kind) => faults[kind]?.length !== 0);
  }
  expect(await kindsOf('ab', 'ab')).toEqual([]);
  expect(await kindsOf('ab', 'b')).toEqual(['missing']);
  expect(await kindsOf('ab', 'abb')).toEqual(['repeated']);
  expect(await kindsOf('ab', 'ba')).toEqual(['reordered']);
  expect(await kindsOf('abc', 'abc')).toEqual(['invented']);
  expect(await kindsOf('a', 'a')).toEqual(['lostAtOrigin']);
  expect(await kindsOf('a', 'ab', [{ data: 'b' }])).toEqual([]);
});
