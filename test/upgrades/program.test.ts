/** The program still has everything that `api/VERSION/program.txt` lists, and reads the configuration files of each release. */
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type MetricMeter, observeReplication } from 'isthmus';
import { observeRemoteSender, type SenderMeter } from 'isthmus/https-sender';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { RELEASES, type Release } from '../../scripts/releases.js';
import { pathsOfType, pathsOfValue } from '../../scripts/surface/paths.js';
import { knownBreaks, ROOT, recordsFolder } from '../../scripts/surface/records.js';
import { observeReplication as observeAsInDrivers } from '../../src/compat/drivers.js';
import { parseCall } from '../../src/pulsar/cli/arguments.js';
import { main } from '../../src/pulsar/cli/commands.js';
import { parseConfig, settingsFor, translateCall } from '../../src/pulsar/cli/config/index.js';
import { startStatusServer, statusDocument } from '../../src/pulsar/cli/status/index.js';
import { programOf } from '../project/typescript.js';
import { divergedTopic, everyMetric, statusView } from '../pulsar/cli/status/view.js';

const PLACEHOLDERS: Readonly<Record<string, string>> = { TOPIC: 'public/default/orders', SEGMENT: '1' };

const samplesOf = (release: Release) => join(ROOT, 'test/fixtures/releases', release);
const sample = (release: Release, file: string) => readFileSync(join(samplesOf(release), file), 'utf8');
const configFiles = (release: Release) =>
  readdirSync(samplesOf(release)).filter((file) => /^config-[\w-]+\.(yaml|json)$/.test(file));

/** The lines of one kind in the list of a release, without those that are known to be gone. */
function listed(release: Release, kind: string): readonly string[] {
  const known = knownBreaks(release);
  const lines = readFileSync(join(recordsFolder(release), 'program.txt'), 'utf8').split('\n');
  const found = lines.filter((line) => line.startsWith(`${kind} `) && !known.has(`${line} is gone`));
  expect(found.length).toBeGreaterThan(0);
  return found.map((line) => line.slice(kind.length + 1));
}

describe.each(RELEASES)('the program of release %s', (release) => {
  it('each command is accepted with each of its arguments and options', () => {
    for (const call of listed(release, 'call')) {
      const args = call.split(' ').map((word) => PLACEHOLDERS[word] ?? word);
      expect(() => parseCall(translateCall(args).value), call).not.toThrow();
    }
  });

  it('each setting is in a configuration file that is accepted', () => {
    const settings = configFiles(release).flatMap((file) => {
      parseConfig(sample(release, file), file);
      return pathsOfValue(parse(sample(release, file))).map((path) =>
        path.replace(/^(clusters|topics|moves|classicTopics)\.[^.]+/, '$1.*'),
      );
    });
    expect(listed(release, 'setting').filter((setting) => !settings.includes(setting))).toEqual([]);
  });

  it('each metric is exported with its labels', () => {
    const lines = everyMetric().split('\n');
    const gone = listed(release, 'metric').filter((metric) => {
      const [name, ...labels] = metric.split(' ');
      const series = lines.filter((line) => line.split(/[{ ]/)[0] === name);
      return series.length === 0 || !labels.every((label) => series.some((line) => line.includes(`${label}="`)));
    });
    expect(gone).toEqual([]);
  });

  it('the library creates each instrument on the meter of a host', () => {
    const names: string[] = [];
    const create = (name: string) => ({ record: () => undefined, number: names.push(name) });
    const meter: MetricMeter & SenderMeter = {
      createObservableCounter: create,
      createObservableGauge: create,
      createHistogram: create,
      addBatchObservableCallback: () => undefined,
      removeBatchObservableCallback: () => undefined,
    };
    (release === '7aaa885' ? observeAsInDrivers : observeReplication)(meter, { replicators: () => [] });
    observeRemoteSender(meter, { status: () => expect.unreachable(), watchRequests: () => () => undefined });
    expect(listed(release, 'instrument').filter((name) => !names.includes(name))).toEqual([]);
  });
});

describe('the status server', () => {
  let url: string;
  beforeAll(async () => {
    const status = () => statusDocument(statusView([divergedTopic('t')]));
    const server = await startStatusServer({ port: 0, status, isReady: () => true, metrics: everyMetric });
    url = server.url;
    return () => server.close();
  });

  it.each(RELEASES)('each route of release %s answers', async (release) => {
    for (const route of listed(release, 'route')) expect((await fetch(new URL(route, url))).status, route).toBe(200);
  });

  it('/status.json has each path of each release', { timeout: 240_000 }, async () => {
    const file = join(ROOT, 'src/pulsar/cli/status/document.ts');
    const served: unknown = await (await fetch(`${url}status.json`)).json();
    const paths = [...pathsOfType(programOf([file]), file, 'StatusDocument'), ...pathsOfValue(served)];
    for (const release of RELEASES)
      expect(listed(release, 'status').filter((path) => !paths.includes(path))).toEqual([]);
  });
});

describe('configuration files of the releases', () => {
  const files = RELEASES.slice(1).flatMap((release) => configFiles(release).map((file) => [file, release] as const));
  it.each(files)('%s gives the values that release %s has read from it', (file, release) => {
    const config = parseConfig(sample(release, file), '/etc/isthmus.yaml');
    const plain = JSON.stringify(config, (_, value: unknown) =>
      value instanceof Map ? Object.fromEntries(value) : value,
    );
    expect(JSON.parse(plain)).toMatchObject(JSON.parse(sample(release, file.replace('.yaml', '.parsed.json'))));
    expect(config.hints).toBeUndefined();
  });

  it('the settings of release 7aaa885 that have moved keep their meaning, each with a hint', () => {
    const config = parseConfig(sample('7aaa885', 'config-every-setting.json'), 'isthmus.json');
    const settings = { directions: [['east', 'west']], startAt: 'latest', createTopics: true, convergeLayouts: false };
    expect(settingsFor(config, 'public/default/orders')).toMatchObject(settings);
    expect(settingsFor(config, 'public/flights/any')).toMatchObject(settings);
    expect(settingsFor(config, 'public/default/other').directions).toEqual([]);
    expect(config.clusters.get('west')?.rate).toEqual({ bytesPerSecond: 2000, messagesPerSecond: 30 });
    expect(config.http).toBeUndefined();
    expect(config.hints).toHaveLength(7);
  });

  it('a setting in both its old and its present place is refused', () => {
    const both = { ...JSON.parse(sample('7aaa885', 'config-every-setting.json')), defaults: { startAt: 'earliest' } };
    expect(() => parseConfig(JSON.stringify(both), 'isthmus.json')).toThrow('startAt: there is no such setting');
  });

  it('http without a value still serves the status page', () => {
    const text = sample('a25858d3', 'config-policy.yaml').replace('http: false', 'http:');
    expect(parseConfig(text, 'isthmus.yaml').http).toMatchObject({ port: 8085 });
  });

  it('run --check checks the clusters, and prints what replaces the option and an old setting', async () => {
    const refusing = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    const folder = mkdtempSync(join(tmpdir(), 'isthmus-old-call-'));
    onTestFinished(() => {
      refusing.close();
      rmSync(folder, { recursive: true });
    });
    await once(refusing, 'listening');
    const { port } = refusing.address() as AddressInfo;
    const at = (host: string) => ({ serviceUrls: [`pulsar://${host}:${port}`], adminUrls: [`http://${host}:${port}`] });
    const file = join(folder, 'isthmus.json');
    writeFileSync(file, JSON.stringify({ clusters: { a: at('127.0.0.1'), b: at('localhost') }, namespaces: ['p/n'] }));
    const lines: string[] = [];
    const print = { log: (line: string) => lines.push(line), error: (line: string) => lines.push(line) };
    expect(await main(['run', '--config', file, '--check'], print)).toBe(1);
    expect(lines.slice(0, 3)).toEqual([
      '--check is deprecated: use isthmus check',
      `${file}: the setting namespaces is deprecated: write tenant/namespace/* in topics`,
      expect.stringMatching(/^fault: cluster a: /),
    ]);
  }, 120_000);
});
