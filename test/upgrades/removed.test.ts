/** A removed setting, flag or option is refused by name, with its replacement. None takes another meaning. */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { observeReplication } from 'isthmus';
import { pulsarRemote, pulsarSource } from 'isthmus/adapters/pulsar';
import { CredentialKeys, createRemoteSender } from 'isthmus/https-sender';
import { expect, it } from 'vitest';
import { parseConfig } from '../../src/pulsar/cli/config/index.js';
import { called } from '../pulsar/cli/calls.js';

const FILE = `topics: [public/default/orders]
clusters:
  east: { serviceUrls: [pulsar://east.example:6650], adminUrls: [http://east.example:8080] }
  west: { serviceUrls: [pulsar://west.example:6650], adminUrls: [http://west.example:8080] }
`;
const parseWith = (line: string) => parseConfig(`${FILE}${line}\n`, 'isthmus.yaml');

it.each([
  ['directions: [east -> west]', 'directions', 'defaults.directions'],
  ['startAt: latest', 'startAt', 'defaults.startAt'],
  ['createTopics: true', 'createTopics', 'defaults.createTopics'],
  ['convergeLayouts: false', 'convergeLayouts', 'defaults.convergeLayouts'],
  ['namespaces: [public/flights]', 'namespaces', 'tenant/namespace/* in topics'],
  ['rate: { bytesPerSecond: 2000 }', 'rate', 'rate in each of the clusters'],
  ['defaults: { directions: [[east, west]] }', 'defaults.directions[0]', 'east -> west'],
  ['http: null', 'http', 'write false'],
])('the setting `%s` is refused', (line, name, replacement) => {
  expect(() => parseWith(line)).toThrow(`isthmus.yaml:5: ${name}: `);
  expect(() => parseWith(line)).toThrow(replacement);
});

it('each replacement is accepted, and has the meaning of the removed setting', () => {
  const defaults = '{ directions: [east -> west], startAt: latest, createTopics: true, convergeLayouts: false }';
  const text = `${FILE}defaults: ${defaults}\nhttp: false\n`
    .replace('orders]', 'orders, public/flights/*]')
    .replace('east: {', 'east: { rate: { bytesPerSecond: 2000 },');
  const config = parseConfig(text, 'isthmus.yaml');
  const meant = { directions: [['east', 'west']], startAt: 'latest', createTopics: true, convergeLayouts: false };
  expect(config.defaults).toMatchObject(meant);
  expect([...config.topics.keys()]).toContain('public/flights/*');
  expect(config.clusters.get('east')?.rate).toMatchObject({ bytesPerSecond: 2000 });
  expect(config.http).toBeUndefined();
});

it('one error names all removed settings in the file of 0.1.0', () => {
  const text = readFileSync(new URL('../fixtures/releases/7aaa885/config-every-setting.json', import.meta.url), 'utf8');
  for (const name of ['directions', 'namespaces', 'startAt', 'convergeLayouts', 'createTopics', 'rate', 'http'])
    expect(() => parseConfig(text, 'isthmus.json')).toThrow(`: ${name}: `);
});

it('`http:` without a value counts as not given, as the manual says of each setting', () => {
  expect(parseWith('http:').http).toEqual(parseWith('').http);
  expect(parseWith('http:').http).toMatchObject({ port: 8085 });
});

it.each([
  ['run --check', 'no option --check: use isthmus check'],
  ['--check --config isthmus.yaml', 'no option --check: use isthmus check'],
  ['cutover --all --redirect pulsar://west.example:6650', /no option --redirect: .* --switch-address/],
  ['--redirect pulsar://west.example:6650 cutover --all', /no option --redirect: .* --switch-address/],
])('the call `isthmus %s` is refused', async (line, text) => {
  const result = await called(line.split(' '));
  expect(result.code).toBe(2);
  expect(JSON.stringify(result)).toMatch(text);
});

/** As JavaScript calls a function. No port is given, so the refusal must precede any use of one. */
const untyped = (callee: unknown) => callee as (...given: object[]) => unknown;
const keys = new CredentialKeys({ secret: randomBytes(32).toString('hex'), salt: randomBytes(32) });
const attach = (request: object) =>
  createRemoteSender({ registry: {}, parents: {}, cursors: {} } as never, { keys }).attach(request as never);

it.each<[string, string, () => unknown]>([
  [
    'pulsarSource has no option startAt',
    'createReplicator',
    () => untyped(pulsarSource)({ requests: {}, startAt: 'latest' }),
  ],
  ['pulsarSource has no option subscriptions', 'requests', () => untyped(pulsarSource)({ subscriptions: {} })],
  ['pulsarRemote has no option ensurePin', 'requests', () => untyped(pulsarRemote)({ ensurePin: {} })],
  [
    'observeReplication has no option provisioning',
    'topicCreators',
    () => untyped(observeReplication)({}, { provisioning: () => [] }),
  ],
  [
    'createRemoteSender has no option isSecure',
    'security',
    () => untyped(createRemoteSender)({}, { keys, isSecure: () => false }),
  ],
  ['attach has no option lanes', 'queues', () => attach({ lanes: 2 })],
  ['attach has no option dryRun', 'test', () => attach({ dryRun: true })],
])('%s, and its error names %s', async (refusal, replacement, call) => {
  const message = expect.stringMatching(`^${refusal}: .*${replacement}`);
  await expect(async () => call()).rejects.toMatchObject({ code: 'invalidArgument', message });
});
