/** What a cut-over says about running clients. test/servers/pulsar/long/move-running.pulsar.test.ts shows what they do. */
import { expect, it } from 'vitest';
import {
  acceptanceOf,
  type ClientFacts,
  type ConnectedClient,
  type InventoryItem,
  planClients,
  refusingClients,
  stopsCutover,
  whyStopped,
  withoutItems,
} from '../../../src/supervisor/core/inventory/index.js';
import { isAcceptance } from '../../../src/supervisor/core/selection/index.js';

const AT = { version: 'Pulsar-Java-v4.0.8', host: '10.0.0.1', partition: 0 };
const PRODUCER = { ...AT, role: 'producer', isExclusive: false } as const;
const [GO, PYTHON] = [{ version: 'Pulsar Go v0.17.0' }, { version: 'Pulsar-CPP-v4.1.0' }];
const consumer = (type: string, more: object = {}): ConnectedClient => ({
  ...{ ...AT, role: 'consumer', subscription: 'app', type },
  ...more,
});
const ids = (...destination: bigint[]) => ({ ledgers: new Map([[0, { source: [50n, 60n], destination }]]) });
const NOT_CREATED = { ledgers: new Map([[0, { source: [50n], destination: undefined }]]) };

function plan(clients: readonly ConnectedClient[], facts: Partial<ClientFacts>, accept: readonly string[] = []) {
  const equal = { ...ids(70n), schemaNumbers: [[0, 0]], hasTransactions: false, hasSameShape: true } as const;
  return planClients({ clients, ...equal, ...facts }, accept.filter(isAcceptance));
}
const stopping = (items: readonly InventoryItem[]) => items.filter(stopsCutover).map(acceptanceOf);

it.each<[string, readonly string[], ConnectedClient, Partial<ClientFacts>]>([
  ['a producer', [], PRODUCER, ids(50n)],
  ['an exclusive producer', ['unknown:exclusiveProducers'], { ...PRODUCER, isExclusive: true }, {}],
  ['another library', ['unknown:pulsar-rs'], { ...PRODUCER, version: 'pulsar-rs-v6' }, {}],
  ['a reader', ['readers'], { ...AT, role: 'reader' }, {}],
  ['a Shared consumer with lower ids', [], consumer('Shared'), ids(3n)],
  ['a Shared consumer in Python with lower ids', [], consumer('Shared', PYTHON), ids(3n)],
  ['a Shared consumer in Go with lower ids', ['messageIds:app'], consumer('Shared', GO), ids(3n)],
  ['a Key_Shared consumer in Go with lower ids', ['messageIds:app'], consumer('Key_Shared', GO), ids(3n)],
  ['a Shared consumer in Go with higher ids', [], consumer('Shared', GO), ids(61n)],
  ['a Key_Shared consumer with an equal id', ['acknowledgements:app'], consumer('Key_Shared'), ids(3n, 60n)],
  ['a Failover consumer with higher ids', [], consumer('Failover'), ids(61n)],
  ['a Failover consumer with one lower id', ['messageIds:app'], consumer('Failover'), ids(55n, 70n)],
  ['a Failover consumer without a destination', ['messageIds:app'], consumer('Failover'), NOT_CREATED],
  [
    'an Exclusive consumer with an equal id',
    ['acknowledgements:app', 'messageIds:app'],
    consumer('Exclusive'),
    ids(60n),
  ],
  ['a name that YAML would divide', ['messageIds:a%2C%20b'], consumer('Failover', { subscription: 'a, b' }), ids(3n)],
  ['a producer with other schema numbers', ['schemas'], PRODUCER, { schemaNumbers: [[2, 0]] }],
  ['a consumer with a missing schema version', ['schemas'], consumer('Shared'), { schemaNumbers: [[0, undefined]] }],
  ['a producer of a topic with transactions', ['transactions'], PRODUCER, { hasTransactions: true }],
])('the plan for %s stops the cut-over until the move accepts %j, or those kinds', (_, entries, client, facts) => {
  expect(stopping(plan([client], facts))).toEqual(entries);
  const kinds = entries.map((entry) => entry.replace(/:.*/, ''));
  for (const accept of [entries, kinds]) expect(stopping(plan([client], facts, accept))).toEqual([]);
});

it('an entry with a name accepts neither another subscription nor another risk of its kind', () => {
  const clients = [
    consumer('Failover'),
    consumer('Failover', { subscription: 'later' }),
    { ...PRODUCER, isExclusive: true },
  ];
  const items = plan(clients, ids(3n), ['messageIds:app', 'unknown:pulsar-rs']);
  expect(stopping(items)).toEqual(['messageIds:later', 'unknown:exclusiveProducers']);
});

it('the plan names a client of several partitions once, with its worst fate', () => {
  const clients = [1, 0, 2].map((partition) => consumer('Failover', { partition }));
  expect(plan(clients, ids(3n))).toMatchObject([
    { what: 'the Failover consumer of app at 10.0.0.1 (Pulsar-Java-v4.0.8)', fate: 'leftBehind' },
  ]);
});

it('no client follows to a destination with another shape, and an ordinary cut-over can go on', () => {
  const items = plan([PRODUCER, consumer('Failover')], { hasSameShape: false, ...ids(3n) });
  expect([items.map(({ fate }) => fate), stopping(items)]).toEqual([['leftBehind', 'leftBehind'], []]);
});

it('rights and schemas that are left behind stop a cut-over only if clients keep running', () => {
  const left = (['rights', 'schemas', 'properties'] as const).map(
    (kind) => ({ kind, what: kind, fate: 'leftBehind' }) as const,
  );
  expect(stopping(refusingClients(left, plan([PRODUCER], {})))).toEqual(['rights', 'schemas']);
  expect(stopping([...left, ...refusingClients(left, [])])).toEqual([]);
});

it('the short form of a refusal keeps what follows its items', () => {
  const failure = `${whyStopped(plan([consumer('Failover')], ids(3n)))}. The producers can continue`;
  expect(withoutItems(failure)).toBe('the move can lose, withhold or repeat messages. The producers can continue');
});
