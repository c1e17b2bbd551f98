import { EventEmitter } from 'node:events';
import { inspect } from 'node:util';
import type { SASLOptions } from '@platformatic/kafka';
import type { KafkaSaslOptions } from 'isthmus/adapters/kafka';
import { expect, expectTypeOf, it, vi } from 'vitest';
import { BrokerConnections } from '../../../src/forwarding/kafka/wire/broker-connections.js';
import type { Client } from '../../../src/forwarding/kafka/wire/client.js';
import { withoutCredentials, withTokenCheck } from '../../../src/forwarding/kafka/wire/credentials.js';
import { checkVersions, GROUP_REQUESTS, TOPIC_REQUESTS } from '../../../src/forwarding/kafka/wire/requests.js';

it('the opening names each missing request, and needs those of groups only with a group', () => {
  const requests = Object.values({ ...TOPIC_REQUESTS, ...GROUP_REQUESTS });
  const apis = requests.map((name, key) => [name, { api: { key, version: Number(name.split('V')[1]) } }]);
  const client: Client = Object.fromEntries(apis);
  const offer = (count: number, minVersion: number, maxVersion: number) =>
    Array.from({ length: count }, (_, apiKey) => ({ apiKey, minVersion, maxVersion }));
  expect(() => checkVersions(client, offer(4, 3, 13), false)).not.toThrow();
  expect(() => checkVersions(client, offer(10, 0, 13), true)).toThrow(/: OffsetFetch version 1 \(it has none\)$/);
  expect(() => checkVersions(client, offer(4, 4, 12), false)).toThrow(
    'Fetch version 13 (it has 4 to 12), OffsetForLeaderEpoch version 3 (it has 4 to 12)',
  );
});

it.each([
  ['{"status":"invalid_token"}', expect.objectContaining({ message: expect.stringContaining('wrong or expired') })],
  ['', null],
  ['{"request-id":"7"}', null],
])('the response `%s` to a token fails only if it has a status', (response, error) => {
  const done = vi.fn();
  withTokenCheck({ mechanism: 'OAUTHBEARER' })?.authBytesValidator?.(Buffer.from(response), done);
  expect(done.mock.calls.map(([first]) => first)).toEqual([error]);
});

it("all of the client's SASL options are offered, and the user's validator stays", () => {
  expectTypeOf<keyof KafkaSaslOptions>().toEqualTypeOf<keyof SASLOptions>();
  expectTypeOf<SASLOptions>().toExtend<KafkaSaslOptions>();
  const sasl = { mechanism: 'OAUTHBEARER', authBytesValidator: () => undefined } as const;
  expect(withTokenCheck(sasl)).toBe(sasl);
});

/** Each attempt of this client fails with an error that quotes its options. */
function failingConnections() {
  const connection = Object.assign(new EventEmitter(), { close: vi.fn(), socket: { destroy: vi.fn() } });
  const options = {
    bootstrapBrokers: [],
    sasl: { mechanism: 'PLAIN', password: 'secret-1', token: 'secret-2' },
    tls: { key: 'secret-3', passphrase: 'secret-4' },
  } as const;
  class ConnectionPool extends EventEmitter {
    get() {
      this.emit('connecting', { connection });
      throw Object.assign(new Error(`refused ${JSON.stringify(options)}`), { options });
    }
  }
  const connections = new BrokerConnections({ ConnectionPool, ResponseError: class {} } as unknown as Client, options);
  const fail = () => connections.send({ host: 'broker', port: 9092 }, async () => undefined).catch((error) => error);
  return { connection, connections, fail };
}

it('neither the connections nor their errors show a secret', async () => {
  const { connections, fail } = failingConnections();
  const objects = [connections, await fail()];
  const shown = inspect(objects, { depth: null, showHidden: true }) + JSON.stringify(objects);
  expect(shown).toContain('broker broker:9092: refused');
  expect(shown).not.toContain('secret-');
});

it('a connection that fails or that the broker ends is closed, so that it cannot keep the process alive', async () => {
  const { connection, fail } = failingConnections();
  await fail();
  connection.emit('error', new Error('refused'));
  expect(connection.socket.destroy).toHaveBeenCalledOnce();
  connection.emit('close');
  expect(connection.close).toHaveBeenCalledOnce();
});

it.each([
  ['e', 'Connection closed', 'Connection closed'],
  ['1', 'connect ECONNREFUSED 127.0.0.1:9091', 'connect ECONNREFUSED 127.0.0.1:9091'],
  ['kafka', 'getaddrinfo ENOTFOUND kafka-0.kafka', 'getaddrinfo ENOTFOUND kafka-0.kafka'],
  ['e', 'refused "e", password=e.', 'refused "[secret]", password=[secret].'],
  ['a+(', 'refused a+(', 'refused [secret]'],
  ['abc', JSON.stringify('\0user\0abc'), JSON.stringify('\0user\0[secret]')],
  ['long-secret', 'refused userlong-secret1', 'refused user[secret]1'],
])('with the password %s, `%s` is shown as `%s`', (password, message, shown) => {
  expect(withoutCredentials(message, { bootstrapBrokers: [], sasl: { mechanism: 'PLAIN', password } })).toBe(shown);
});
