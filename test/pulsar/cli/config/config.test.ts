/** The configuration file of the program: defaults, the settings of each topic, and the errors about invalid settings. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  type Config,
  ConfigError,
  ConfigFollower,
  changeOf,
  clustersOf,
  loadConfig,
  messageTtlSeconds,
  parseConfig,
  settingsFor,
  watchedNamespaces,
} from '../../../../src/pulsar/cli/config/index.js';
import { HandClock } from '../../../support/hand-clock.js';

const FILE = '/etc/isthmus/isthmus.yaml';
const CLUSTERS = `clusters:
  east: { serviceUrls: 'pulsar://east:6650', adminUrls: ['http://east:8080'] }
  west: { serviceUrls: ['pulsar+ssl://west:6651'], adminUrls: 'https://west' }
`;

const parse = (text: string) => parseConfig(text, FILE);

/** Returns the errors of a configuration, after prepending three lines that define valid clusters. */
function faults(text: string, clusters = CLUSTERS): readonly string[] {
  try {
    parse(clusters + text);
    return [];
  } catch (error) {
    if (error instanceof ConfigError) return error.faults.map((fault) => fault.replace(`${FILE}:`, ''));
    throw error;
  }
}

it('a configuration file needs only clusters and topics, and by default topics are replicated in all directions', () => {
  const config = parse(`${CLUSTERS}topics: [public/default/flights]`);
  expect(config).toMatchObject({
    stateNamespace: 'public/isthmus',
    subscriptionPrefix: 'isthmus',
    budget: { bytesPerSecond: 16 * 1024 * 1024, slots: 1 },
    http: { host: '127.0.0.1', port: 8085 },
  });
  expect(config.clusters.get('east')).toEqual({
    serviceUrls: ['pulsar://east:6650'],
    adminUrls: ['http://east:8080'],
    rate: {},
    caps: { maxSegments: 64, maxEntryBucketsPerSegment: 1_024 },
  });
  expect(settingsFor(config, 'public/default/flights')).toEqual({
    keepLowestCap: false,
    mergeColdSegments: false,
    directions: [
      ['east', 'west'],
      ['west', 'east'],
    ],
    startAt: undefined,
    createTopics: false,
    copyAttributes: undefined,
    convergeLayouts: true,
    compressParts: true,
    unkeyedBatches: 'inspect',
    messageTtlSeconds: undefined,
    rate: {},
    subscriptions: [],
    audit: false,
    auditIntervalSeconds: 30,
    auditBytesPerSecond: 5_000_000,
  });
  expect(config.name).not.toBe('');
});

it('the value of a setting comes from the entry of the topic, otherwise from the longest pattern that matches, otherwise from the defaults', () => {
  const config = parse(`${CLUSTERS}
defaults: { startAt: latest, createTopics: true, messageTtlSeconds: 60 }
topics:
  public/orders/audit: { startAt: earliest }
  public/orders/*: { startAt: latest, directions: east -> west }
  public/orders/a*: { directions: west -> east, rate: { messagesPerSecond: 5 } }
  public/orders/tmp-*: { directions: [] }
  topic://public/default/x:
`);
  const of = (topic: string) => {
    const { startAt, directions, rate, createTopics } = settingsFor(config, topic);
    return [startAt, directions.map((pair) => pair.join('>')).join(), rate.messagesPerSecond, createTopics];
  };
  expect(of('public/orders/audit')).toEqual(['earliest', 'west>east', 5, true]);
  expect(of('public/orders/april')).toEqual(['latest', 'west>east', 5, true]);
  expect(of('public/orders/may')).toEqual(['latest', 'east>west', undefined, true]);
  expect(of('public/orders/tmp-1')).toEqual(['latest', '', undefined, true]);
  expect(of('public/default/x')).toEqual(['latest', 'east>west,west>east', undefined, true]);
  expect(of('public/default/y')).toEqual(['latest', '', undefined, true]);
});

it('a topic involves only the clusters in its configured directions, or all clusters if namespace policies select the directions', () => {
  const clusters = `${CLUSTERS}  south: { serviceUrls: 'pulsar://south:6650', adminUrls: 'http://south:8080' }\n`;
  const named = parse(`${clusters}topics: { public/default/x: { directions: east -> west } }`);
  expect(clustersOf(named, 'public/default/x')).toEqual(new Set(['east', 'west']));
  const byPolicy = parse(`${clusters}topics: policy`);
  expect(clustersOf(byPolicy, 'public/default/x')).toEqual(new Set(['east', 'west', 'south']));
});

it('secrets come from files, environment variables or an OAuth2 server, and relative paths are resolved against the configuration folder', () => {
  const config = parse(`clusters:
  east:
    serviceUrls: pulsar+ssl://east
    adminUrls: https://east
    caFile: ca.pem
    certFile: me.pem
    keyFile: /keys/me.key
    token: { file: east.token }
    layoutToken: { env: EAST_ADMIN }
  west:
    serviceUrls: pulsar+ssl://west
    adminUrls: https://west
    token: { oauth2: { issuerUrl: https://login, clientId: me, clientSecret: { env: SECRET }, audience: west } }
    layoutToken: { oauth2: { issuerUrl: https://login/realm, credentialsFile: west.json, scope: a b } }
topics: [public/default/x]
http: false
`);
  expect(config.clusters.get('east')).toMatchObject({
    caFile: '/etc/isthmus/ca.pem',
    certificate: { certFile: '/etc/isthmus/me.pem', keyFile: '/keys/me.key' },
    token: { file: '/etc/isthmus/east.token' },
    layoutToken: { env: 'EAST_ADMIN' },
  });
  expect(config.clusters.get('west')).toMatchObject({
    token: {
      oauth2: { issuerUrl: 'https://login', client: { id: 'me', secret: { env: 'SECRET' } }, audience: 'west' },
    },
    layoutToken: {
      oauth2: { issuerUrl: 'https://login/realm', client: { credentialsFile: '/etc/isthmus/west.json' }, scope: 'a b' },
    },
  });
  expect(config.http).toBeUndefined();
});

it.each([
  ["['*', ! test-*]", /^line 5: YAML drops a ! before a space/],
  ["['*', '! test-*']", /^'! test-\*' excludes only names that begin with a space/],
  ['[‘*’, ‘!test-*’]', /^line 5: YAML takes typographic quotes/],
  ['[„billing“]', /^line 5: YAML takes typographic quotes/],
  ["['*', '!test-*', '“billing”', anna’s]", undefined],
])('the subscriptions %s get the warning %s', (list, warning) => {
  const { hints } = parse(`${CLUSTERS}classicTopics:\n  t/n/*: { subscriptions: ${list} }`);
  expect(hints).toEqual(warning && [expect.stringMatching(warning)]);
});

it('a value that is refused because of its typographic quotes gets that cause first', () => {
  expect(faults('topics: [“t/n/x”, “t/n/y”]').slice(0, 2)).toEqual([
    expect.stringMatching(/^4: YAML takes typographic quotes/),
    expect.stringMatching(/^4: topics\[0\]/),
  ]);
});

it('with `topics: policy`, each cluster replicates a namespace to the clusters listed in its own namespace policy', () => {
  const read = parse(`${CLUSTERS}topics: policy`);
  expect(settingsFor(read, 'public/orders/x').directions).toEqual([]);
  const namespaces = (clusters: readonly string[], messageTtlSeconds: number) =>
    new Map([['public/orders', { clusters, messageTtlSeconds }]]);
  const policies = new Map([
    ['east', namespaces(['east', 'west', 'north'], 60)],
    ['west', namespaces(['west'], 0)],
  ]);
  const config = { ...read, policies };
  expect(settingsFor(config, 'public/orders/x').directions).toEqual([['east', 'west']]);
  expect(settingsFor(config, 'public/isthmus/state').directions).toEqual([]);
  expect(watchedNamespaces(config, 'east')).toEqual(['public/orders']);
  const ttlOf = (one: Config) => messageTtlSeconds(one, 'public/orders/x');
  expect(ttlOf(config)).toBe(0);
  expect(ttlOf({ ...config, defaults: { ...config.defaults, messageTtlSeconds: 5 } })).toBe(5);
});

describe('a change of the file while the program runs', () => {
  const text = `${CLUSTERS}topics: [public/default/x]\nname: one\n`;

  it('changes to topic settings and cluster rate limits apply at runtime, and other configuration changes are logged as requiring a restart', () => {
    const running = parse(text);
    const north =
      "  north: { serviceUrls: 'pulsar://north', adminUrls: 'http://north', rate: { messagesPerSecond: 1 } }\n";
    const wanted = parse(
      `${CLUSTERS.replace("'https://west'", "'https://west', rate: { bytesPerSecond: 7 }").replace('east:8080', 'east:80')}` +
        `${north}topics: [public/default/y]\nname: two\nhttp: false\n`,
    );
    const { config, waiting } = changeOf(running, wanted);
    expect(waiting).toEqual(['name', 'http', 'clusters.east', 'clusters.north']);
    expect(config).toMatchObject({ name: 'one', http: running.http });
    expect(config.clusters.get('west')?.rate).toEqual({ bytesPerSecond: 7 });
    expect(config.clusters.get('east')).toEqual(running.clusters.get('east'));
    expect(settingsFor(config, 'public/default/x').directions).toEqual([]);
    expect(settingsFor(config, 'public/default/y').directions).toEqual([
      ['east', 'west'],
      ['west', 'east'],
    ]);
  });

  it('if the changed configuration file has errors, this is reported once and nothing changes; a changed comment has no effect', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'isthmus-config-'));
    const file = join(folder, 'isthmus.yaml');
    const stopping = new AbortController();
    const clock = new HandClock();
    const [changes, said]: [Config[], string[]] = [[], []];
    const saved = async (content: string) => {
      writeFileSync(file, content);
      for (let i = 0; i < 4; i++) {
        clock.advance(1_000);
        await new Promise((resolve) => setImmediate(resolve));
      }
      return [changes.length, said.length];
    };
    writeFileSync(file, text);
    const follower = new ConfigFollower(file, loadConfig(file), {
      onChange: (config) => changes.push(config),
      onChecked: (found = []) => said.push(...found),
      clock,
    });
    const following = follower.follow(stopping.signal);
    try {
      expect(await saved(`# a comment\n${text}`)).toEqual([0, 0]);
      expect(await saved(text.replace('/x', ''))).toEqual([0, 1]);
      expect(said[0]).toContain(`${file}:4: topics[0]: "public/default" is not tenant/namespace/topic`);
      expect(await saved(text)).toEqual([0, 1]);
      expect(await saved(text.replace('/x', '/y'))).toEqual([1, 1]);
      expect([...(changes[0]?.topics.keys() ?? [])]).toEqual(['public/default/y']);
      expect(follower.reload()).toBe('unchanged');
      writeFileSync(file, text.replace('/x', '/z'));
      expect([follower.reload(), changes.length]).toEqual(['changed', 2]);
      rmSync(file);
      expect([follower.reload(), said[1]]).toEqual([
        'refused',
        `${file}: cannot be read: ENOENT: there is no such file`,
      ]);
    } finally {
      stopping.abort();
      await following;
      rmSync(folder, { recursive: true });
    }
  });
});

describe('errors name the line, the setting, the value and the rule', () => {
  const topics = 'topics: [public/default/x]\n';
  const bad = (setting: string) => CLUSTERS.replace("'http://east:8080']", `'http://east:8080'], ${setting}`);

  it.each([
    ['one cluster', CLUSTERS.replace(/ {2}west.*\n/, ''), topics, ['1: clusters: at least 2 clusters are needed']],
    [
      'a wrong URL',
      CLUSTERS.replace('pulsar://', ''),
      topics,
      ['2: clusters.east.serviceUrls: "east:6650" is not pulsar://host:port or pulsar+ssl://host:port'],
    ],
    [
      'a URL with a password, which the error does not show',
      CLUSTERS.replace('//east:8080', '//me:secret@a'),
      topics,
      ['2: clusters.east.adminUrls[0]: "http://...@a" is not http://host:port or https://host:port'],
    ],
    [
      'the same URL for two clusters',
      CLUSTERS.replace('https://west', 'http://east:8080'),
      topics,
      ['3: clusters.west: http://east:8080 is already a URL of cluster east'],
    ],
    [
      'an unknown setting, with the setting that was probably meant',
      bad('tokn: 1'),
      `${topics}topic: 1\nfoo: 2`,
      [
        '2: clusters.east.tokn: there is no such setting; did you mean token?',
        '5: topic: there is no such setting; did you mean topics?',
        '6: foo: there is no such setting',
      ],
    ],
    [
      'a token in the file, which the error does not show',
      bad('token: eyJhbGciOi'),
      topics,
      [
        '2: clusters.east.token: the value is not one of { file: ... }, { env: ... }, { oauth2: ... }: the configuration must not contain the secret itself',
      ],
    ],
    [
      'a token in the file that is not valid YAML, which the error does not show',
      bad('token: !eyJhbGciOi'),
      topics,
      ['2: a text that begins with ! needs quotes'],
    ],
    [
      'a certificate without its key',
      bad('certFile: a.pem'),
      topics,
      ['2: clusters.east.keyFile: is missing; it must be a file: certFile and keyFile belong together'],
    ],
    [
      'incomplete OAuth2 credentials',
      bad('token: { oauth2: { issuerUrl: https://login, clientId: me } }'),
      topics,
      ['2: clusters.east.token.oauth2: either clientId and clientSecret or a credentialsFile is needed'],
    ],
    [
      'no topics',
      CLUSTERS,
      '',
      ['1: topics: at least one topic is needed, here or under classicTopics or moves; for none, write topics: {}'],
    ],
    ['a pattern without quotes', CLUSTERS, 'topics:\n  */*/x:\n', ['5: a text that begins with * needs quotes']],
    [
      'a topic without its namespace',
      CLUSTERS,
      'topics:\n  - flights\n',
      [
        `5: topics[0]: "flights" is not tenant/namespace/topic: in Pulsar's default namespace, write public/default/flights`,
      ],
    ],
    [
      'topics in the state namespace',
      CLUSTERS,
      'topics:\n  public/isthmus/*:\n',
      ['5: topics.public/isthmus/*: public/isthmus is the stateNamespace, which cannot be replicated'],
    ],
    [
      'wrong directions',
      CLUSTERS,
      `${topics}defaults:\n  directions: [east -> north, east -> east, east]`,
      [
        '6: defaults.directions[0]: "east -> north" is not a direction such as east -> west: north is not among the clusters',
        '6: defaults.directions[1]: "east -> east" is not a direction such as east -> west: cluster east cannot replicate to itself',
        '6: defaults.directions[2]: "east" is not a direction such as east -> west',
      ],
    ],
    [
      'wrong types and ranges',
      CLUSTERS,
      `${topics}defaults: { startAt: now, createTopics: maybe, rate: 5 }\nbudget: { slots: 0 }\nhttp: { port: http }\nsubscriptionPrefix: pulsar.repl.b`,
      [
        '5: defaults.startAt: "now" is not one of earliest, latest',
        '5: defaults.createTopics: "maybe" is not true or false',
        '5: defaults.rate: 5 is not a group of settings',
        '6: budget.slots: 0 is not a whole number from 1',
        '7: http.port: "http" is not a whole number from 0 to 65535',
        '8: subscriptionPrefix: "pulsar.repl.b" is not a valid prefix (letters, digits, dots and dashes, not starting with pulsar.repl)',
      ],
    ],
    [
      'subscriptions although a cluster lacks messages',
      CLUSTERS,
      'topics:\n  t/n/a: { subscriptions: [billing], startAt: latest }',
      ['5: topics.t/n/a: subscriptions need startAt: earliest, so that each cluster has all messages'],
    ],
    [
      'a subscription without a name',
      CLUSTERS,
      "topics:\n  t/n/b: { subscriptions: [''] }",
      ['5: topics.t/n/b.subscriptions[0]: "" is not the name of a subscription'],
    ],
    [
      'a setting that is given twice',
      CLUSTERS,
      `${topics}${topics}`,
      ['5: topics is given twice; it is in line 4 too'],
    ],
    [
      'an empty file',
      '',
      '',
      [
        '1: clusters: at least 2 clusters are needed',
        '1: topics: at least one topic is needed, here or under classicTopics or moves; for none, write topics: {}',
      ],
    ],
  ])(
    'a faulty configuration is refused, and the error names the line, the setting, the value and the rule: %s',
    (_what, clusters, rest, expected) => {
      expect(faults(rest, clusters)).toEqual(expected);
    },
  );

  it('if the configuration file cannot be read, the error contains its name', () => {
    expect(() => loadConfig('/nowhere/isthmus.yaml')).toThrow(/isthmus\.yaml: cannot be read/);
  });
});

const withEast = (settings: string) =>
  CLUSTERS.replace(/east: \{.*\}/, `east: { adminUrls: 'http://east', ${settings} }`);

it('a cluster can have a listener, an SNI proxy and a state namespace of its own', () => {
  // Behind an SNI proxy, the name of another cluster's brokers means other brokers.
  const settings = { listenerName: 'outside', sniProxyUrl: 'pulsar+ssl://gate:443', stateNamespace: 'ops/east' };
  const clusters = withEast(`serviceUrls: 'pulsar+ssl://west:6651', ${JSON.stringify(settings).slice(1, -1)}`);
  expect(parse(`${clusters}topics: [t/n/x]`).clusters.get('east')).toMatchObject(settings);
  expect(faults('topics: [ops/east/x]', clusters)).toEqual([expect.stringContaining('ops/east is the stateNamespace')]);
});

it.each([
  ["serviceUrls: 'pulsar://east', sniProxyUrl: 'pulsar+ssl://gate'", /serviceUrls must be pulsar\+ssl/],
  ["serviceUrls: 'pulsar+ssl://10.0.0.1:6651', sniProxyUrl: 'pulsar+ssl://gate'", /with a host name/],
  ["serviceUrls: 'pulsar+ssl://east', sniProxyUrl: 'pulsar://gate'", /sniProxyUrl.*pulsar\+ssl/],
  ["serviceUrls: 'pulsar://east', listenerName: 'outside:pulsar://east'", /listenerName.*advertised listener/],
  ["serviceUrls: 'pulsar://east', stateNamespace: east", /stateNamespace.*tenant\/namespace/],
])('the settings %s of a cluster are refused', (settings, rule) => {
  expect(faults('topics: [t/n/x]', withEast(settings))).toEqual([expect.stringMatching(rule)]);
});
