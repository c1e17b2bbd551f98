/** What `isthmus init` derives from the schema and from Pulsar's `client.conf`. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { main } from '../../../../src/pulsar/cli/commands.js';
import { initialFile, loadConfig, parseConfig } from '../../../../src/pulsar/cli/config/index.js';

const folder = mkdtempSync(join(tmpdir(), 'isthmus-init-'));
mkdirSync(join(folder, 'conf'));
afterAll(() => rmSync(folder, { recursive: true }));

async function called(...args: string[]) {
  const lines: string[] = [];
  const code = await main(args, { log: (line) => lines.push(line), error: (line) => lines.push(line) });
  return { code, out: lines.join('\n') };
}

function clientConf(text: string, name = 'client.conf'): string {
  const file = join(folder, 'conf', name);
  writeFileSync(file, text);
  return file;
}

const URLS =
  '# webServiceUrl=https://old/\nwebServiceUrl=http://a:8080/ # checked\r\nbrokerServiceUrl = pulsar\\://a:6650,\\\n  b:6650/\n';
const plugin = (name: string, parameters: string) =>
  `authPlugin=org.apache.pulsar.client.impl.auth.${name}\nauthParams=${parameters}`;
const INLINE_KEY = `data:application/json;base64,${btoa('{"client_id":"me","client_secret":"hunter2"}')}`;

describe('init --from-client-conf', () => {
  it.each([
    ['authPlugin=\nauthParams=\ntlsTrustCertsFilePath=', {}, undefined],
    ['tlsTrustCertsFilePath=certs/my ca.pem', { caFile: join(folder, 'certs/my ca.pem') }, undefined],
    [plugin('AuthenticationToken', 'file:///run/token'), { token: { file: '/run/token' } }, undefined],
    [plugin('AuthenticationToken', 'token:hunter2'), { token: { env: 'EU_1_TOKEN' } }, 'variable EU_1_TOKEN'],
    [
      plugin('AuthenticationTls', 'tlsCertFile:/c.pem,tlsKeyFile:/k.pem'),
      { certificate: { certFile: '/c.pem', keyFile: '/k.pem' } },
      undefined,
    ],
    [
      plugin(
        'oauth2.AuthenticationOAuth2',
        '{"issuerUrl":"https://l/","privateKey":"file:///k.json","audience":"urn:a"}',
      ),
      { token: { oauth2: { issuerUrl: 'https://l/', audience: 'urn:a', client: { credentialsFile: '/k.json' } } } },
      undefined,
    ],
    [
      plugin('oauth2.AuthenticationOAuth2', `{"issuerUrl":"https://l","privateKey":"${INLINE_KEY}"}`),
      { token: { oauth2: { issuerUrl: 'https://l', client: { id: 'me', secret: { env: 'EU_1_CLIENT_SECRET' } } } } },
      'variable EU_1_CLIENT_SECRET',
    ],
    [plugin('AuthenticationBasic', 'me:hunter2'), {}, 'does not have the plugin'],
    ['useKeyStoreTls=true\ntlsTrustStorePassword=hunter2', {}, 'reads no key stores'],
  ])('%j gives the cluster %j, and no secret is copied', (lines, settings, note) => {
    const { text, notes } = initialFile([`eu-1=${clientConf(URLS + lines)}`]);
    const { rate, caps, ...cluster } =
      parseConfig(`${text}topics: {}`, 'isthmus.yaml').clusters.get('eu-1') ?? expect.unreachable();
    const urls = { serviceUrls: ['pulsar://a:6650', 'pulsar://b:6650'], adminUrls: ['http://a:8080'] };
    expect(cluster).toEqual({ ...urls, ...settings });
    expect(notes).toEqual(note === undefined ? [] : [expect.stringContaining(note)]);
    expect(text + notes.join()).not.toMatch(/hunter2|base64/);
  });

  it('each file gives a cluster, and a cluster without a name gets one that is free', async () => {
    const file = join(folder, 'two.yaml');
    const other = clientConf('webServiceUrl=http://c\nbrokerServiceUrl=pulsar://c', 'other.conf');
    const confs = ['--from-client-conf', clientConf(URLS), '--from-client-conf', `east=${other}`];
    expect(await called('init', '-c', file, ...confs)).toEqual({
      code: 0,
      out: expect.stringContaining('called west'),
    });
    expect(
      Array.from(loadConfig(file, undefined, false).clusters, ([name, { adminUrls }]) => [name, ...adminUrls]),
    ).toEqual([
      ['west', 'http://a:8080'],
      ['east', 'http://c'],
    ]);
  });

  it('a file without the URLs is refused, and nothing is written', async () => {
    const [file, conf] = [join(folder, 'none.yaml'), clientConf('webServiceUrl=http://a')];
    expect(await called('init', '-c', file, '--from-client-conf', conf)).toEqual({
      code: 2,
      out: `${conf}: brokerServiceUrl: is missing; it must be pulsar://host:port or pulsar+ssl://host:port`,
    });
    expect(() => readFileSync(file)).toThrow('ENOENT');
  });
});

it('the JSON Schema of init --schema accepts valid files, finds wrong names and types, and explains the settings', async () => {
  const json = JSON.parse((await called('init', '--schema')).out);
  const schema = z.fromJSONSchema(json);
  const every = parse(readFileSync('test/fixtures/releases/a25858d3/config-every-setting.yaml', 'utf8'));
  const isValid = (changes: object) => schema.safeParse({ ...every, ...changes }).success;
  expect(schema.safeParse(parse(initialFile().text)).error).toBeUndefined();
  const valid = [{}, { topics: 'policy' }, { topics: ['t/n/x'] }, { http: false }, { 'x-a': 1 }];
  expect(valid.filter((changes) => !isValid(changes))).toEqual([]);
  const invalid = [{ topic: 1 }, { defaults: { startAt: 'now' } }, { clusters: { a: {} } }, { http: { port: [] } }];
  expect(invalid.filter(isValid)).toEqual([]);
  expect(json).toMatchObject({
    required: ['clusters'],
  });
  expect(json.properties.stateNamespace).toMatchObject({ default: 'public/isthmus', description: /cursors/ });
});

it('the examples that the JSON Schema offers make a valid configuration', async () => {
  const { properties } = JSON.parse((await called('init', '--schema')).out);
  const examplesOf = (settings: Record<string, { examples?: unknown[] }>) =>
    Object.fromEntries(Object.entries(settings).map(([name, { examples }]) => [name, examples?.[0]]));
  const { clusters } = parse(initialFile().text);
  const west = { ...examplesOf(properties.clusters.additionalProperties.properties), ...clusters.west };
  const given = {
    ...examplesOf(properties),
    clusters: { ...clusters, west },
    defaults: examplesOf(properties.defaults.properties),
  };
  const config = parseConfig(JSON.stringify(given), '/etc/isthmus.yaml');
  expect(config).toMatchObject({ name: 'isthmus-1', defaults: { messageTtlSeconds: 3600 } });
  expect(config.clusters.get('west')).toMatchObject({
    token: { file: '/etc/west.token' },
    layoutToken: { oauth2: { client: { id: 'isthmus' } } },
    rate: { bytesPerSecond: 50_000_000 },
  });
});
