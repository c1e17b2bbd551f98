/** An ordinary application cannot tell that its topics were moved from Pulsar 4.0 to 5.0. */
import { expect, it } from 'vitest';
import { CLIENTS, numbered, numbersOf } from '../judge/index.js';
import { cutOverAll, startMoves, useJudge } from '../move-stage.js';

const { judge, way } = useJudge();

const schema = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'string' }] };

it.for(CLIENTS)('the %s client consumes, replays and opens a table view as if nothing had moved', async (client) => {
  const seen = await judge.expectSame({
    client,
    ...way,
    async before(app) {
      await Promise.all([app.create('orders', 2, ['app']), app.create('typed'), app.create('prices', 0, ['keep'])]);
      await app.send('orders', numbered(0, 20));
      await app.send('orders', [{ key: 'big', value: '20', bytes: 600_000 }], { chunkBytes: 200_000 });
      await app.consume('orders', 'app', { type: 'Shared', atLeast: 21, acknowledges: ['0', '1', '7'] });
      await app.consume('typed', 'app', { schema, atMost: 0 });
      await app.send('typed', [{ value: { id: 'a' }, properties: { p: 'q' }, eventTimeMs: 7 }], { schema });
      await app.send('prices', [...numbered(0, 6, 3), { key: 'key-0', value: null }]);
    },
    move: async (source, destination) => cutOverAll(await startMoves(source, destination), 3),
    after: async (app) => ({
      left: await app.consume('orders', 'app', { atLeast: 18 }),
      typed: await app.replay('typed', { schema, atLeast: 1 }),
      table: await app.table('prices'),
    }),
  });

  expect(numbersOf(seen.left)).toEqual(numbersOf(numbered(2, 21)).filter((number) => number !== 7));
  expect(seen.typed).toMatchObject([{ value: { id: 'a' }, properties: { p: 'q' }, eventTimeMs: 7, schemaVersion: 0 }]);
  expect(seen.table).toEqual({ 'key-1': '4', 'key-2': '5' });
});

it.for(CLIENTS)(
  'the judge finds the difference if a move has left the %s client without its messages',
  async (client) => {
    const trial = judge.expectSame({
      client,
      ...way,
      before: (app) => app.create('orders', 0, ['app']).then(() => app.send('orders', numbered(0, 3))),
      move: (_, destination) => destination.create('orders'),
      after: (app) => app.consume('orders', 'app', { atLeast: 3, patienceMs: 3_000 }),
    });

    await expect(trial).rejects.toThrow(`what the ${client} application sees after the move`);
  },
);
