// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the configuration has variables in this form
/** Values as other tools write them give the same result as clean ones, or an error that names the cause. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import {
  type Config,
  ConfigError,
  loadConfig,
  parseConfig,
  settingsFor,
} from '../../../../src/pulsar/cli/config/index.js';
import { tokenOf } from '../../../../src/pulsar/cli/credentials.js';

const folder = mkdtempSync(join(tmpdir(), 'isthmus-values-'));
afterAll(() => rmSync(folder, { recursive: true }));

const JWT = 'eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhIn0.c2lnbmF0dXJl';
const VARIABLES = { HOST: 'h\n', PORT: '1', EMPTY: '', UNSET: undefined, SECRET: 'hunter2', LIST: 'a, b' };
beforeEach(() => {
  for (const [name, value] of Object.entries(VARIABLES)) vi.stubEnv(name, value);
});
afterEach(() => void vi.unstubAllEnvs());

const WEST = 'west: { serviceUrls: pulsar://w, adminUrls: http://w }';
const CLUSTERS = `clusters:\n  east: { serviceUrls: pulsar://e, adminUrls: http://e }\n  ${WEST}\n`;
const CLEAN = `${CLUSTERS}topics:\n  t/n/x:\nname: one\n`;

const parse = (text: string) => parseConfig(text, '/etc/isthmus.yaml');

/** A file with one setting in line 3: of cluster east, of the defaults, or of the status page. */
function withSetting(line: string): string {
  const [key = ''] = line.split(':');
  if (/^(host|port|names)$/.test(key)) return `\nhttp:\n  ${line}\n${CLEAN}`;
  if (!/Url|File|[tT]oken|^max|Path/.test(key)) return `\ndefaults:\n  ${line}\n${CLEAN}`;
  const urls = ['serviceUrls: pulsar://e', 'adminUrls: http://e'].filter((url) => !url.startsWith(`${key}:`));
  return `clusters:\n  east:\n    ${[line, ...urls].join('\n    ')}\n  ${WEST}\ntopics: [t/n/x]\n`;
}

function faultsOf(read: () => Config): readonly string[] {
  try {
    read();
  } catch (error) {
    if (error instanceof ConfigError) return error.faults.map((fault) => fault.replace(/^.*?\.yaml:/, ''));
    throw error;
  }
  return [];
}

const faults = (text: string) => faultsOf(() => parse(text));

it.each<[string, unknown]>([
  ['serviceUrls: pulsar://a:1/', ['pulsar://a:1']],
  ['serviceUrls: pulsar://a:1,b:2/', ['pulsar://a:1', 'pulsar://b:2']],
  ['serviceUrls: PULSAR+SSL://a;[::1]:2', ['pulsar+ssl://a', 'pulsar+ssl://[::1]:2']],
  ['serviceUrls: pulsar://a/, pulsar://b pulsar://c', ['pulsar://a', 'pulsar://b', 'pulsar://c']],
  ['serviceUrls: ["pulsar://a,b", " pulsar://c\\n"]', ['pulsar://a', 'pulsar://b', 'pulsar://c']],
  ['serviceUrls: [pulsar://${HOST}:${PORT}, pulsar://${UNSET:-b}]', ['pulsar://h:1', 'pulsar://b']],
  ['serviceUrls: pulsar://${LIST}', ['pulsar://a', 'pulsar://b']],
  ['adminUrls: https://a:1,b:2/pulsar/east/', ['https://a:1/pulsar/east', 'https://b:2/pulsar/east']],
  ['adminUrls: http://a/admin/v2/', ['http://a']],
  ['caFile: ~/ca.pem', join(homedir(), 'ca.pem')],
  ['caFile: file:///run/a%20b.pem', '/run/a b.pem'],
  ['caFile: file:ca.pem', '/etc/ca.pem'],
  ['caFile: $${HOST}.pem', '/etc/${HOST}.pem'],
  ['caFile: ""', undefined],
  ['caFile: ${EMPTY}', undefined],
  ['token:', undefined],
  ['token: file:///run/token', { file: '/run/token' }],
  ['token: ${SECRET}', { env: 'SECRET' }],
  ['token: { env: ${SECRET} }', { env: 'SECRET' }],
  ['token: { env: $SECRET, file: "" }', { env: 'SECRET' }],
  ['subscriptions: billing, audit', ['billing', 'audit']],
  ['subscriptions: ["a,b", " c", 007, 1.10]', ['a,b', ' c', '007', '1.10']],
  ['subscriptions: ${LIST}', ['a', 'b']],
  ['directions: east->west, west -> east', ['east,west'.split(','), 'west,east'.split(',')]],
  ['startAt: Latest', 'latest'],
  ['createTopics: yes', true],
  ['createTopics: "True"', true],
  ['convergeLayouts: off', false],
  ['convergeLayouts: ${UNSET:-false}', false],
  ['messageTtlSeconds: 0', 0],
  ['messageTtlSeconds: "90"', 90],
  ['messageTtlSeconds: 60.0', 60],
  ['messageTtlSeconds: 1h30m', 5_400],
  ['messageTtlSeconds: 1.1h', 3_960],
  ['messageTtlSeconds: 2 days', 172_800],
  ['messageTtlSeconds: 2000ms', 2],
  ['messageTtlSeconds: P1DT1M', 86_460],
  [
    'rate: { bytesPerSecond: 16MiB, messagesPerSecond: 10k }',
    { bytesPerSecond: 16_777_216, messagesPerSecond: 10_000 },
  ],
  ['rate: { bytesPerSecond: 1.5Gi }', { bytesPerSecond: 1_610_612_736 }],
  ['rate: { bytesPerSecond: 50 MB/s }', { bytesPerSecond: 50_000_000 }],
  [
    'rate: { bytesPerSecond: 5e+07, messagesPerSecond: 1_000 }',
    { bytesPerSecond: 50_000_000, messagesPerSecond: 1_000 },
  ],
  ['rate: { bytesPerSecond: 0x10 }', { bytesPerSecond: 16 }],
  ['host: "[::]"', '::'],
  ['port: "8086"', 8086],
  ['names: https://a.example/, b:8085', ['a.example', 'b']],
])('`%s` is read as %j', (line, expected) => {
  const config = parse(withSetting(line));
  const settings: Record<string, unknown> = { ...config.clusters.get('east'), ...config.defaults, ...config.http };
  expect(settings[line.split(':')[0] ?? '']).toEqual(expected);
});

it.each([
  ['serviceUrls: pulsar://a/x', 'has no paths'],
  ['serviceUrls: pulsar://a:66500', 'a port is a number from 1 to 65535'],
  ['serviceUrls: pulsar://a,pulsar+ssl://b', 'either all URLs have TLS or none'],
  ['serviceUrls: pulsar://${UNSET}:1', 'the environment variable UNSET is not set'],
  ['serviceUrls: pulsar://${EMPTY:?}', 'the environment variable EMPTY is not set'],
  ['serviceUrls: pulsar://$HOST', 'a variable is written as ${NAME}'],
  ['serviceUrls: pulsar://$(HOST)', 'a variable is written as ${NAME}'],
  ['serviceUrls: {{ .Values.url }}', 'a template that was not rendered'],
  ['brokerServiceUrl: pulsar://a', 'did you mean serviceUrls?'],
  ['caFile: $HOME/ca.pem', 'a variable is written as ${NAME}'],
  ['directions:', 'an empty value is not a direction'],
  ['directions: east <-> west', 'write each direction by itself'],
  [
    'messageTtlSeconds: 50.000',
    '50.000 is not a time in whole seconds from 0, such as 90, 15m or 1h30m: write it without',
  ],
  ['messageTtlSeconds: 1,000', 'without separators of thousands'],
  ['messageTtlSeconds: 500ms', 'is not a time in whole seconds'],
  ['messageTtlSeconds: 1M', 'is not a time in whole seconds'],
  ['messageTtlSeconds: -1', 'is not a time in whole seconds'],
  ['rate: { bytesPerSecond: 16M }', 'Pulsar reads M as MiB and Kubernetes as MB'],
  ['rate: { bytesPerSecond: 16Mb }', 'b means bits'],
  ['rate: { bytesPerSecond: 50,500 }', 'a value with a comma needs quotes'],
  ['rate: { bytesPerSecond: .inf }', '.inf is not a size'],
  ['host: 0.0.0.0:8085', 'the port is the setting port'],
])('`%s` is refused with its line and the cause "%s"', (line, cause) => {
  const found = faults(withSetting(line));
  expect(found).toEqual([expect.stringContaining(cause)]);
  expect(found[0]).toMatch(/^3: /);
});

it.each([
  'token: hunter2',
  'token: { hunter: 2, file: [hunter2] }',
  'token: { oauth2: { issuerUrl: hunter2, clientId: a, clientSecret: hunter2 } }',
  'adminUrls: https://me:hunter2@a,b',
  'adminUrls: https://me:a/b@hunter2@a',
  'maxSegments: ${SECRET}',
  'keyFile: "-----BEGIN PRIVATE KEY----- hunter2"',
  `serviceUrls: ${JWT}`,
  `token: { ${JWT} }`,
])('the error for `%s` does not show the secret', (line) => {
  const found = faults(withSetting(line));
  expect(found).not.toEqual([]);
  expect(found.join()).not.toMatch(/hunter2|eyJ/);
});

describe('topics', () => {
  const topics = (text: string) => parse(`${CLUSTERS}topics: ${text}`);

  it('a topic has one name, whatever its scheme, and may be repeated with the same settings', () => {
    expect([...topics('[persistent://t/n/a, topic://t/n/a, t/n/a]').topics.keys()]).toEqual(['t/n/a']);
    expect([...topics('t/n/a, t/n/b').topics.keys()]).toEqual(['t/n/a', 't/n/b']);
    expect(faults(`${CLUSTERS}topics:\n  t/n/a: { directions: [] }\n  topic://t/n/a:`)).toEqual([
      '6: topics.topic://t/n/a: is the same topic as t/n/a, which has other settings; write it once',
    ]);
    expect(faults(`${CLUSTERS}topics: [non-persistent://t/n/a]`)).toEqual([expect.stringContaining('only scalable')]);
  });

  it('a pattern that looks like a regular expression keeps its meaning, with a warning', () => {
    const config = topics('[t/n/.*, t/n/orders.*]');
    expect(config.hints).toEqual([expect.stringContaining('t/n/.* is not a regular expression')]);
    expect(settingsFor(config, 't/n/x').directions).toEqual([]);
  });

  it('variables in names are replaced, and one that is not set stays as text where a name may contain it', () => {
    const config = topics('{ ${HOST}/n/a: , t/n/${UNSET}: , "t/n/x$(id)": }');
    expect([...config.topics.keys()]).toEqual(['h/n/a', 't/n/${UNSET}', 't/n/x$(id)']);
    expect(config.hints).toEqual(['the environment variable UNSET is not set, so ${UNSET} is part of a name']);
    expect(faults(`${CLUSTERS}topics: [\${UNSET}/n/a]`)).toEqual([expect.stringContaining('UNSET is not set')]);
  });

  it('an empty rate lifts the limit of the defaults', () => {
    const config = topics('{ t/n/a: { rate: } }\ndefaults: { rate: { messagesPerSecond: 5 } }');
    expect(settingsFor(config, 't/n/a').rate).toEqual({});
  });
});

describe('documents', () => {
  it('merge keys take the settings that a group lacks, from the first group that has them', () => {
    const config = parse(`${CLUSTERS}
x-a: &a { startAt: latest, createTopics: true }
.b: &b { startAt: earliest, compressParts: false }
topics:
  t/n/x: { createTopics: false, <<: [*a, *b] }`);
    expect(config.topics.get('t/n/x')).toEqual({ startAt: 'latest', createTopics: false, compressParts: false });
  });

  it('an error in merged settings has the line of the anchor', () => {
    expect(faults(`x-a: &a\n  startAt: now\n${CLUSTERS}topics:\n  t/n/x: { <<: *a }`)).toEqual([
      '2: topics.t/n/x.startAt: "now" is not one of earliest, latest',
    ]);
  });

  it('an anchor can be used for a thousand topics', () => {
    const lines = Array.from({ length: 1_000 }, (_, i) => `  t/n/${i}: *a\n`).join('');
    const config = parse(`x-a: &a { startAt: latest }\n${CLUSTERS}topics:\n${lines}`);
    expect([config.topics.size, settingsFor(config, 't/n/999').startAt]).toEqual([1_000, 'latest']);
  });

  const utf16 = (text: string) => Buffer.from(text, 'utf16le');
  const load = (content: string | Buffer) => {
    writeFileSync(join(folder, 'a.yaml'), content);
    return loadConfig(join(folder, 'a.yaml'));
  };

  it.each([
    ['UTF-8 with a byte order mark', `\ufeff${CLEAN}`],
    ['UTF-16', utf16(`\ufeff${CLEAN}`)],
    ['UTF-16 in big-endian order', utf16(`\ufeff${CLEAN}`).swap16()],
    ['a replacement character in a comment', `# \ufffd\n${CLEAN}`],
    ['the line ends of Windows', CLEAN.replaceAll('\n', '\r\n')],
    ['the fence of Markdown', `\`\`\`yaml\n${CLEAN}\`\`\`\n`],
    ['carriage returns alone', CLEAN.replaceAll('\n', '\r')],
    ['the empty documents of Helm', `---\n# Source: a\n---\n${CLEAN}---\n`],
  ])('a file with %s gives the same configuration', (_, content) => {
    expect(load(content)).toEqual(parse(CLEAN));
  });

  const doubling = Array.from({ length: 30 }, (_, i) => `x-${i + 1}: &a${i + 1} [*a${i}, *a${i}]\n`).join('');

  it.each([
    ['two documents', `${CLEAN}---\n${CLEAN}`, /^7: a second document begins here/],
    ['Latin-1 in a name', Buffer.from(CLEAN.replace('/x', '/\xe4'), 'latin1'), /line 5 is not valid UTF-8; save/],
    ['Latin-1 in a comment', Buffer.from(`#\r\n# f\xfcr\n${CLEAN}`, 'latin1'), /line 2 is not valid UTF-8; save/],
    ['a character that was damaged earlier', CLEAN.replace('/x', '/\ufffd'), /^5: .*save the file as UTF-8/],
    ['half a character of UTF-16', utf16(`\ufeff#\n#\ud83d\n${CLEAN}`), /line 2 is not valid UTF-16LE/],
    ['UTF-16 without a byte order mark', utf16(CLEAN), /like UTF-16 without a byte order mark; save/],
    ['a tab', CLEAN.replace('  west', '\twest'), /^3: the line is indented with a tab/],
    ['no-break spaces', CLEAN.replace('  t/', '\u00a0\u00a0t/'), /^5: the line is indented with a no-break space/],
    ['a no-break space after a key', CLEAN.replace('east: ', 'east:\u00a0'), /^2: a no-break space follows/],
    ['a comment before compact JSON', '// mine\n{"clusters":{}}', /^1: a comment begins with #/],
    ['a comment of JavaScript', '// mine\n{\n"clusters": {}\n}', /^1: a comment begins with #/],
    ['a token', JWT, /^1: this is no configuration/],
    ['a client.conf', 'webServiceUrl=http://a/\nbrokerServiceUrl=pulsar://a/\n', /init --from-client-conf/],
    ['a manifest', 'apiVersion: v1\nkind: ConfigMap\n', /Kubernetes manifest/],
    ['a log', '{"time":1,"message":"started"}\n'.repeat(40_000), /^2: the file is neither YAML nor JSON$/],
    ['more than 8 MiB', '#'.repeat(8 * 2 ** 20 + 1), /larger than the limit of 8 MiB/],
    ['deep nesting', '['.repeat(100_000), /^1: the nesting is deeper than the limit of 32 levels/],
    ['aliases that double 30 times', `x-0: &a0 1\n${doubling}`, /more than the limit of 1000000 values/],
    ['many aliases of a long text', `x-a: &a ${'a'.repeat(1e6)}\ntopics: [${'*a,'.repeat(200)}]`, /1000000 values/],
    ['101 clusters', `topics: t/n/x\nclusters: {${Array.from({ length: 101 }, (_, i) => `c${i}: `)}}`, /limit of 100$/],
    ['an anchor that contains itself', 'topics: &a [*a]', /^1: no anchor of this name comes before/],
    ['a missing caFile', withSetting('caFile: no.pem'), /^3: clusters\.east\.caFile: .*no\.pem: .*no such file/],
  ])('a file with %s is refused with one error', (_, content, error) => {
    expect(faultsOf(() => load(content))).toEqual([expect.stringMatching(error)]);
  });

  it('only the first 20 errors are listed', () => {
    const found = faults(CLEAN + Array.from({ length: 50 }, (_, i) => `unknown${i}: 1\n`).join(''));
    expect([found.length, found[20]]).toEqual([21, ' and 30 more errors']);
  });
});

describe('secrets', () => {
  const file = join(folder, 'token');

  it.each([
    `${JWT}\n`,
    `\ufeff ${JWT}\r\n`,
    `Bearer ${JWT}`,
    `Authorization: bearer ${JWT}`,
    `token:${JWT}`,
    `"token:${JWT}"\n`,
    `'${JWT}'`,
    `{"token": "${JWT}"}`,
  ])('%j in a file or a variable gives the token alone', async (content) => {
    writeFileSync(file, content);
    vi.stubEnv('SECRET', content);
    expect([await tokenOf({ file })(), await tokenOf({ env: 'SECRET' })()]).toEqual([JWT, JWT]);
  });

  it.each([
    ['\n', 'is empty'],
    ['""', 'has no token'],
    [`${JWT}\n${JWT}`, 'has several lines; it must have the token alone'],
    [btoa(JWT), 'has a token in Base64, as a Kubernetes Secret shows it; decode it'],
  ])('%j is refused, because the file %s', (content, cause) => {
    writeFileSync(file, content);
    expect(tokenOf({ file })).toThrow(new Error(`the file ${file} ${cause}`));
  });

  it('a token in place of the name of its variable or file is not shown', () => {
    expect(tokenOf({ env: JWT })).toThrow(new Error('the environment variable ... is not set'));
    expect(tokenOf({ file: `/${JWT}` })).toThrow(new Error('/...: cannot be read: ENOENT: there is no such file'));
  });
});
