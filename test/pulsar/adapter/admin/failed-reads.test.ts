/** Steps that skip their work if something does not exist. A failed request must not make them skip it. */
import { describe, expect, it } from 'vitest';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/admin/index.js';
import { offersScalablePolicies } from '../../../../src/pulsar/adapter/admin/topic-policies.js';
import { pulsarOperations } from '../../../../src/pulsar/adapter/cluster/index.js';
import { DirectionRecords } from '../../../../src/pulsar/adapter/cluster/stored-direction.js';
import { type PulsarConnection, retain } from '../../../../src/pulsar/adapter/connection/index.js';
import { prepareNamespace } from '../../../../src/pulsar/adapter/move/inventory/namespace.js';
import { serve } from '../../../support/http.js';

const DIRECTION = { topic: 't/n/x', from: 'a', to: 'b' };
const MOVE = { ...DIRECTION, as: 't/n/x', copyAttributes: true };

describe.each([500, 404])('after the status %i of a gateway', (status) => {
  /** Only the routes of classic topics reach a broker, which has none. */
  async function connect() {
    const url = await serve(({ url: path }, response) => {
      if (path?.includes('/persistent/')) response.writeHead(404).end('{"reason":"Topic not found"}');
      else response.writeHead(status).end('no upstream');
    });
    return { name: 'a', subscriptionPrefix: 'isthmus', admin: new PulsarAdmin({ urls: [url] }) } as PulsarConnection;
  }

  it('a topic whose entries must be kept does not count as missing', async () => {
    await expect(retain(await connect(), 't/n/x', 'b', 'earliest')).rejects.toThrow('topic://t/n/x');
  });

  it('the source of a move does not count as a classic topic', async () => {
    const clusters = new Map([['a', await connect()]]);
    const records = new DirectionRecords({ ...MOVE, subscriptionPrefix: 'isthmus', clusters });
    await expect(records.backlog()).rejects.toThrow('the subscriptions of t/n/x');
  });

  it('the namespace of a move does not count as prepared', async () => {
    const { admin } = await connect();
    const given = { move: MOVE, moves: new Map([['t/n/*', MOVE]]), source: admin, destination: admin };
    await expect(prepareNamespace(given)).rejects.toThrow('the namespace t/n');
  });

  it('it is unknown whether scalable topics have policies', async () => {
    expect((await offersScalablePolicies((await connect()).admin, 't/n')).type).not.toBe('ok');
  });
});

it('a process that cannot be asked does not count as one that has left a direction', async () => {
  const ask = () => Promise.reject(new Error('the connection has ended'));
  const state = { process: 'end', membersOf: async () => [], dividers: () => ['other'], ask };
  const operations = pulsarOperations(new Map([['b', { state } as never]]), 'isthmus');
  await expect(operations.direction(DIRECTION).untilLeft()).rejects.toThrow('the connection has ended');
});
