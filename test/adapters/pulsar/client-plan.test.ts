/** What a cut-over says about running clients. test/pulsar/move-running.pulsar.test.ts shows what they do. */
import { expect, it } from 'vitest';
import { type ConnectedClient, planClients } from '../../../src/adapters/pulsar/move/client-plan.js';
import { unfinishedCutover } from '../../../src/adapters/pulsar/move/unfinished.js';
import { stopsCutover } from '../../../src/core/inventory/index.js';

const AT = { version: 'Pulsar-Java-v4.0.8', host: '10.0.0.1', partition: 0 };
const PRODUCER = { ...AT, role: 'producer', isExclusive: false } as const;
const consumer = (type: string): ConnectedClient => ({ ...AT, role: 'consumer', subscription: 'app', type });
const ledgers = (...destination: bigint[]) => new Map([[0, { source: [50n, 60n], destination }]]);

it.each<[string, readonly string[], ConnectedClient, bigint[]]>([
  ['a producer', [], PRODUCER, [50n]],
  ['an exclusive producer', ['unknown'], { ...PRODUCER, isExclusive: true }, [70n]],
  ['another library', ['unknown'], { ...PRODUCER, version: 'pulsar-rs-v6' }, [70n]],
  ['a reader', ['readers'], { ...AT, role: 'reader' }, [70n]],
  ['a Shared consumer with lower ids', [], consumer('Shared'), [3n]],
  ['a Key_Shared consumer with an equal id', ['acknowledgements'], consumer('Key_Shared'), [3n, 60n]],
  ['a Failover consumer with higher ids', [], consumer('Failover'), [61n]],
  ['a Failover consumer with one lower id', ['messageIds'], consumer('Failover'), [55n, 70n]],
  ['an Exclusive consumer with an equal id', ['acknowledgements', 'messageIds'], consumer('Exclusive'), [60n]],
])('the plan for %s stops the cut-over with the kinds %j, until they are accepted', (_, kinds, client, ids) => {
  const stopping = planClients([client], ledgers(...ids))
    .filter(stopsCutover)
    .map(({ kind }) => kind);
  expect(stopping).toEqual(kinds);
  expect(planClients([client], ledgers(...ids), stopping).filter(stopsCutover)).toEqual([]);
});

it('the plan names a client of several partitions once, with its worst fate', () => {
  const clients = [1, 0, 2].map((partition) => ({ ...consumer('Failover'), partition }));
  expect(planClients(clients, ledgers(3n))).toMatchObject([
    { what: 'the Failover consumer of app at 10.0.0.1 (Pulsar-Java-v4.0.8)', fate: 'leftBehind' },
  ]);
});

it.each([
  [undefined, 'preparing', true, undefined],
  [undefined, 'stopping', false, undefined],
  [undefined, 'stopping', true, 'a cut-over has closed the address of the clients, and has not ended'],
  ['fencing', 'stopping', false, 'a cut-over has stopped the producers, and has not ended'],
  ['done', 'committing', true, 'a cut-over has closed the address of the clients, and has not ended'],
  ['done', 'undoing', false, 'an undo has begun, and has not ended'],
  ['done', 'done', true, undefined],
] as const)(
  'the stage %s in the phase %s (running clients: %s) has the problem: %s',
  (stage, phase, keepsClients, cause) => {
    const place = { topic: 't/n/a', from: 'old', to: 'new' };
    const [problem] = unfinishedCutover(place, stage, { name: 't/n/*', phase, keepsClients }, undefined);
    expect(problem?.cause).toBe(cause);
  },
);
