/** How a move prepares the namespace and the schema numbers of its destination, and what a refusal of rights says. */
import { describe, expect, it } from 'vitest';
import { PulsarAdmin, pulsarTopicAdmin } from '../../../../src/pulsar/adapter/admin/index.js';
import { adminWithRoles, clientWithRoles } from '../../../../src/pulsar/adapter/connection/roles.js';
import type { End } from '../../../../src/pulsar/adapter/move/inventory/index.js';
import { prepareNamespace } from '../../../../src/pulsar/adapter/move/inventory/namespace.js';
import { alignSchemas, schemaNumbers } from '../../../../src/pulsar/adapter/move/inventory/schema-numbers.js';
import { type PulsarClient, SERVER_ERROR, type TopicSchema } from '../../../../src/pulsar/adapter/protocol/index.js';
import { serve } from '../../../support/http.js';

type Answer = readonly [status: number, body?: unknown];

async function urlOf(answer: (request: string, body: unknown) => Answer | Promise<Answer>): Promise<string> {
  return serve(async (request, response) => {
    let text = '';
    for await (const piece of request) text += piece;
    const [status, body] = await answer(
      `${request.method} ${request.url?.replace('/admin/v2/', '')}`,
      text && JSON.parse(text),
    );
    response.writeHead(status).end(JSON.stringify(body));
  });
}

describe('the namespace of a destination', () => {
  const RIGHTS = { namespace_auth: { app: ['produce'] } };
  const SETTINGS = { from: 'a', to: 'b', copyAttributes: true };

  /** A cluster that fails the creation of a tenant while another one is under way. */
  async function cluster(stored: Record<string, unknown>, topics: readonly string[] = []) {
    const changes: [string, unknown][] = [];
    let creating = 0;
    const url = await urlOf(async (request, body) => {
      const [method, path = ''] = request.split(' ');
      if (method === 'GET' && /^persistent\/t\/n$|topics\?/.test(path))
        return [200, topics.map((one) => `persistent://t/n/${one}`)];
      if (path.endsWith('/partitioned')) return [200, []];
      if (path.startsWith('brokers')) return [200, { clusterName: 'b' }];
      if (method === 'GET') return path in stored ? [200, stored[path]] : [404, { reason: 'it does not exist' }];
      changes.push([path, body]);
      if (creating++ > 0) return [500, { reason: 'BadVersion' }];
      await new Promise(setImmediate);
      stored[path] = body;
      creating = 0;
      return [204];
    });
    return { admin: new PulsarAdmin({ urls: [url] }), changes };
  }

  async function prepare(destination: PulsarAdmin, entry: string, names = ['x']) {
    const { admin: source } = await cluster({ 'tenants/t': {}, 'namespaces/t/n': { auth_policies: RIGHTS } }, [
      'x',
      'y',
    ]);
    const moves = new Map([[entry, SETTINGS]]);
    const all = names.map((name) =>
      prepareNamespace({ move: { ...SETTINGS, topic: `t/n/${name}`, as: `t/n/${name}` }, moves, source, destination }),
    );
    return (await Promise.all(all)).flat();
  }

  it('is created once by six moves at once, with its tenant and with the rights of the source', async () => {
    const { admin, changes } = await cluster({});
    expect(await prepare(admin, 't/n/*', [...'abcdef'])).toEqual(['the tenant of t/n', 'the namespace t/n']);
    expect(changes).toMatchObject([
      ['tenants/t', {}],
      ['namespaces/t/n', { auth_policies: RIGHTS }],
    ]);
  });

  it.each([
    ['t/n/*', [], true],
    ['t/n/*', ['y'], true],
    ['t/n/*', ['other'], false],
    ['t/n/x', [], false],
  ])('that exists is filled by the move of %s if it has the topics %j: %s', async (entry, topics, isFilled) => {
    const { admin, changes } = await cluster({ 'namespaces/t/n': {} }, topics);
    await prepare(admin, entry);
    expect(changes).toEqual(isFilled ? [['namespaces/t/n/properties', { 'isthmus.filledFrom': 'a:t/n' }]] : []);
  });
});

describe('the numbers of schema versions', () => {
  const schemaOf = (text: string): TopicSchema => ({ name: '', type: 4, data: Buffer.from(text), properties: [] });
  const versionOf = (number: number) => new Uint8Array(new BigInt64Array([BigInt(number)]).buffer).reverse();

  /** A registry, in which `-` is a deletion. Its subscription takes one consumer. */
  function end(versions: string[], mayDelete = true): End {
    let isTaken = false;
    const client = {
      async getSchema(_: string, version?: Uint8Array) {
        const number = version?.[7] ?? versions.length - 1;
        return number > versions.lastIndexOf('-')
          ? { type: 'found', schema: schemaOf(versions[number] ?? ''), version: versionOf(number) }
          : { type: 'refused', code: SERVER_ERROR.topicNotFound, message: '' };
      },
      async getOrCreateSchema(_: string, { data }: TopicSchema) {
        versions.push(String(data));
        return { type: 'registered' };
      },
      async subscribe() {
        if (isTaken) return { type: 'refused', code: SERVER_ERROR.consumerBusy, message: '' };
        isTaken = true;
        return { type: 'subscribed', consumer: { close: async () => (isTaken = false) } };
      },
    };
    const admin = {
      layout: async () => ({
        type: 'ok',
        value: { active: [{ legacyTopicName: 'persistent://t/n/x', range: { start: 0, end: 1 } }] },
      }),
      done: async () => (mayDelete ? { type: 'ok', value: versions.push('-') } : { type: 'unauthorized', reason: '' }),
    };
    return { cluster: { client, admin } as never, topic: 'persistent://t/n/x', partitions: 0 };
  }

  it.each([
    ['a-bc', '', true, '--b', '2,2 3,3'],
    ['bc', '', true, '', '0,0 1,1'],
    ['a-bc', '', false, '', '2,0 3,1'],
    ['a-bc', 'b', true, 'b', '2,0 3,1'],
    ['abc', 'ac', true, 'ac', '0,0 1, 2,1'],
  ])(
    'from "%s" to "%s" (may delete: %s), two processes leave "%s", with the numbers %s',
    async (from, to, mayDelete, left, numbers) => {
      const versions = [...to];
      const [source, destination] = [end([...from]), end(versions, mayDelete)];
      await Promise.all([1, 2].map(() => alignSchemas(source, destination, 'keep')));
      expect([versions.join(''), (await schemaNumbers(source, destination)).join(' ')]).toEqual([left, numbers]);
    },
  );
});

describe('a refusal of rights', () => {
  const tokenOf = (sub: string) => () => `head.${Buffer.from(JSON.stringify({ sub })).toString('base64url')}.secret`;
  const BOTH = { name: 'old', token: tokenOf('mover'), layoutToken: tokenOf('owner') };

  it.each<[string, object, (admin: PulsarAdmin) => Promise<unknown>]>([
    [
      'the role mover of the setting token needs consume on t/n, if that namespace exists there',
      BOTH,
      (admin) => admin.persistentTopics('t/n'),
    ],
    [
      'the role owner of the setting layoutToken needs to be an admin of the tenant t',
      BOTH,
      (admin) => admin.classic.create('persistent://t/n/x', 1),
    ],
    [
      'the role owner of the setting layoutToken needs to be a super-user',
      BOTH,
      (admin) => admin.brokerConfiguration(),
    ],
    [
      'the role of the setting token needs to be an admin of the tenant t, because no layoutToken is set',
      { token: () => 'opaque' },
      (admin) => admin.namespacePolicies('t/n'),
    ],
    [
      'a client without the setting token needs consume on t/n, if that namespace exists there',
      {},
      (admin) => admin.classic.statistics('persistent://t/n/x'),
    ],
  ])('by the admin REST says that %s', async (text, tokens, ask) => {
    const urls = [await urlOf(() => [401, { reason: 'Unauthorized' }])];
    const result = await ask(new PulsarAdmin(adminWithRoles({ urls, name: 'old', ...tokens })));
    expect(result).toEqual({ type: 'unauthorized', reason: `on cluster old, ${text} (Unauthorized)` });
  });

  it('at the creation of a topic names the role too', async () => {
    const urls = [await urlOf(() => [403, { reason: 'Forbidden' }])];
    const topic = { tenant: 't', namespace: 'n', name: 'x' };
    const admin = pulsarTopicAdmin(adminWithRoles({ urls, ...BOTH }));
    expect(await admin.create(topic, { type: 'createPlain' }, new AbortController().signal)).toEqual({
      type: 'refused',
      reason:
        '403 on cluster old, the role owner of the setting layoutToken needs to be an admin of the tenant t (Forbidden)',
    });
  });

  it('by a broker names the right that the request needs', async () => {
    const refuse = async () => ({ type: 'refused', code: SERVER_ERROR.authorization, message: 'no' });
    const client = clientWithRoles({ openProducer: refuse, subscribe: refuse } as unknown as PulsarClient, BOTH);
    const at = { topic: 'persistent://t/n/x' } as never;
    expect([await client.openProducer(at, at), await client.subscribe(at, at)]).toMatchObject(
      ['produce', 'consume'].map((right) => ({
        message: `on cluster old, the role mover of the setting token needs ${right} on t/n (no)`,
      })),
    );
  });
});
