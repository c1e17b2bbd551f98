/** Correct programs that retry numbered sends, and give each attempt a new time or trace id. */
import { randomUUID } from 'node:crypto';
import type { MessageFields } from 'isthmus';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type PostgresServer, startPostgres } from '../../../scripts/postgres/server.js';
import { LAST_RELEASE, type Release } from '../../../scripts/releases.js';
import { releasedBroker } from '../../support/released-broker.js';
import { upTo } from '../../support/storage.js';
import { producerStage } from './producer-stage.js';

let server: PostgresServer;
beforeAll(async () => {
  server = await startPostgres({ fsync: 'off' });
});
afterAll(() => server.stop());

let nowMs = 1_700_000_000_000;
const plain = (row: number): MessageFields => ({ partitionKey: `key ${row % 20}`, payload: Buffer.from(`${row}`) });
const withTime = (row: number): MessageFields => ({ ...plain(row), eventTimeMs: ++nowMs });
const withTrace = (row: number): MessageFields => ({ ...plain(row), properties: [['traceparent', randomUUID()]] });
const ROWS = upTo(100).map((i) => i + 1);

it.each<[string, (row: number) => MessageFields, Release | undefined, Release | undefined]>([
  ['with a new event time', withTime, undefined, undefined],
  ['with a new trace id', withTrace, undefined, undefined],
  ['after an upgrade from 0.9.0', withTime, 'e716e5da', undefined],
  ['after an upgrade from 0.10.0', withTime, 'd57dfed1', undefined],
  ['after a rollback to the last release', withTime, undefined, LAST_RELEASE],
])('a relay that dies after send 7, and retries it %s, stores each row once', async (_, stamp, first, second) => {
  const { start, stored } = await producerStage(server);
  const relay = async (release: Release | undefined, rows: readonly number[]) => {
    const producer = (await start(release && (await releasedBroker(release)))).producer('shop');
    for (const row of rows) await producer.send([stamp(row)], { sequence: row });
  };
  await relay(first, ROWS.slice(0, 7));
  await relay(second, ROWS.slice(6));
  expect(await stored()).toEqual(ROWS);
});

it('a send whose commit gets no response is stored once, although its retry has a new event time', async () => {
  const { start, link, stored } = await producerStage(server);
  const producer = (await start()).producer('shop');
  for (const row of ROWS) {
    const send = () => producer.send([withTime(row)], { sequence: row });
    if (row === 7) {
      await Promise.all([link.loseCommitResponse(), expect(send()).rejects.toThrow()]);
      expect(await stored()).toHaveLength(7);
    }
    await send();
  }
  expect(await stored()).toEqual(ROWS);
});

it('a send without a number whose commit gets no response is stored once, although the program retries', async () => {
  const { start, link, stored } = await producerStage(server);
  const producer = (await start()).producer('shop');
  for (const row of ROWS) {
    const send = () => producer.send([plain(row)]);
    await Promise.all([row % 25 === 0 && link.loseCommitResponse(), send().catch(send)]);
  }
  expect(await stored()).toEqual(ROWS);
});

it('two instances send different messages under one name, and exactly the confirmed sends are stored', async () => {
  const { start, stored } = await producerStage(server);
  const producers = [(await start()).producer('shop'), (await start()).producer('shop')];
  const confirmed: number[] = [];
  const refusals: unknown[] = [];
  const instances = producers.map(async (producer, index) => {
    // Both instances have started before the first send.
    let last = 0;
    for (const row of ROWS.map((one) => one + index * 100)) {
      try {
        await producer.send([withTime(row)], { sequence: ++last });
        confirmed.push(row);
      } catch (error) {
        refusals.push(error);
        last = await producer.lastSequence();
      }
    }
  });
  await Promise.all(instances);
  expect((await stored()).toSorted()).toEqual(confirmed.toSorted());
  expect(refusals).not.toEqual([]);
  expect(refusals).toMatchObject(refusals.map(() => ({ code: 'invalidState' })));
});
