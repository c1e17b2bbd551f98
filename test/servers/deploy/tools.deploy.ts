/** Tests the deployment files with the real tools, such as Prometheus and systemd. Only the test with Docker may be skipped. */
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it, type TestContext } from 'vitest';
import { freePort } from '../../../scripts/free-ports.js';
import { startStatusServer, statusDocument } from '../../../src/pulsar/cli/status/index.js';
import { onStage, wait } from '../../pulsar/classic/sync/standby-stage.js';
import { INCIDENTS, play } from '../../pulsar/cli/health-incidents.js';
import { everyMetric, statusView } from '../../pulsar/cli/status/view.js';
import { expectAlerts } from '../../support/promtool.js';
import { until } from '../../support/until.js';

const folder = mkdtempSync(join(tmpdir(), 'isthmus-deploy-'));
const stops: (() => unknown)[] = [];
afterAll(async () => {
  for (const stop of stops.reverse()) await stop();
  rmSync(folder, { recursive: true, force: true });
});

/** Skips the test if this machine cannot run the command. */
function needs({ skip }: TestContext, command: string, ...args: string[]): void {
  if (spawnSync(command, args).status === 0) return;
  const reason = `skipped, because this machine cannot run: ${command} ${args.join(' ')}`;
  console.warn(reason);
  skip(reason);
}

it('the alerts pass their unit tests', () => {
  execFileSync('promtool', ['check', 'rules', 'deploy/alerts.yaml']);
  execFileSync('promtool', ['test', 'rules', 'test/servers/deploy/alerts.test.yaml']);
});

it.for(INCIDENTS.map((one) => [one.what, one] as const))(
  'if %s, its alerts fire on the metrics of the program, and end with it',
  async ([, incident]) => {
    const { scrapes, scrape, world, end } = await play(incident, 15);
    expectAlerts(
      scrapes,
      incident.problems.map(([code, alert]) => `${alert} ${code}`),
    );
    end();
    await world.timeline.advance(60_000);
    expectAlerts([...scrapes, scrape()], []);
  },
);

it('if the standby of a classic topic cannot follow, the alerts about its repeats fire, and end when it follows again', async () => {
  const scrapes: string[] = [];
  await onStage({}, async ({ east, west, program }) => {
    east.connect();
    const { metrics } = program();
    for (let minute = 0; minute < 20; minute++) {
      if (minute === 1) west.connect();
      if (minute === 18) west.disconnect();
      await wait(60);
      scrapes.push(metrics());
    }
  });
  expectAlerts(scrapes.slice(0, 18), ['IsthmusManyRepeats', 'IsthmusWarning failoverAtRisk']);
  expectAlerts(scrapes, []);
});

it('each Grafana dashboard query returns data from a Prometheus that has scraped the metrics of isthmus', async () => {
  const ask = await scraped();
  const { panels, templating } = JSON.parse(readFileSync('deploy/grafana-dashboard.json', 'utf8')) as {
    readonly panels: readonly { readonly targets: readonly { readonly expr: string }[] }[];
    readonly templating: { readonly list: readonly { readonly query: string }[] };
  };
  const labels = templating.list.flatMap(({ query }) => [...query.matchAll(/^label_values\((\w+), (\w+)\)$/g)]);
  expect(labels).toHaveLength(1);
  for (const [, metric = '', label] of labels) {
    expect(await ask(`label/${label}/values`, { 'match[]': metric })).not.toEqual([]);
  }
  const queries = panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));
  expect(queries.length).toBeGreaterThanOrEqual(panels.length);
  for (const query of queries) {
    // Grafana replaces these variables by values before it sends a query, so the test does the same.
    const filled = query.replaceAll('$topic', '.*').replaceAll('$__rate_interval', '1m');
    expect(await ask('query', { query: filled }), query).toHaveProperty('result[0]');
  }
});

it('systemd accepts the unit file of isthmus', () => {
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', 'deploy/isthmus.service'], { encoding: 'utf8' });
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
});

it('the container image runs isthmus', (context) => {
  needs(context, 'docker', 'info');
  copyFileSync('deploy/Dockerfile', join(folder, 'Dockerfile'));
  execFileSync('npm', ['pack', '--pack-destination', folder]);
  const image = `isthmus-test-${process.pid}`;
  execFileSync('docker', ['build', '--tag', image, folder]);
  stops.push(() => execFileSync('docker', ['rmi', image]));
  const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { readonly version: string };
  const run = (...args: string[]) => spawnSync('docker', ['run', '--rm', image, ...args], { encoding: 'utf8' });
  expect(run('--version').stdout).toBe(`${version}\n`);
  // Without arguments, the program starts to replicate, and fails because there is no configuration file.
  expect(run()).toMatchObject({ status: 2, stdout: expect.stringContaining('isthmus.yaml does not exist') });
});

/** Starts a Prometheus that scrapes the example metrics. Returns a function that sends requests to its API. */
async function scraped() {
  const document = statusDocument(statusView([]));
  const server = await startStatusServer({
    port: 0,
    status: () => document,
    isReady: () => true,
    metrics: everyMetric,
  });
  stops.push(() => server.close());
  const config = {
    global: { scrape_interval: '200ms', scrape_timeout: '200ms' },
    scrape_configs: [{ job_name: 'isthmus', static_configs: [{ targets: [new URL(server.url).host] }] }],
  };
  const file = join(folder, 'prometheus.yaml');
  writeFileSync(file, JSON.stringify(config));
  const address = `127.0.0.1:${await freePort()}`;
  const options = [`--config.file=${file}`, `--storage.tsdb.path=${join(folder, 'data')}`];
  const prometheus = spawn('prometheus', [...options, `--web.listen-address=${address}`], { stdio: 'ignore' });
  stops.push(() => ended(prometheus));
  const ask = async (path: string, query: Record<string, string>): Promise<unknown> => {
    const response = await fetch(`http://${address}/api/v1/${path}?${new URLSearchParams(query)}`);
    const { status, data, error } = (await response.json()) as Record<string, unknown>;
    if (status !== 'success') throw new Error(String(error));
    return data;
  };
  // Prometheus can compute a rate only after at least two scrapes, so wait for them.
  const query = 'count_over_time(up{job="isthmus"}[1m]) > 2';
  await until(async () => {
    await new Promise((resolve) => setTimeout(resolve, 100));
    return JSON.stringify(await ask('query', { query }).catch(() => '')).includes('isthmus');
  });
  return ask;
}

function ended(child: ChildProcess): Promise<void> {
  return new Promise((resolve) => {
    child.once('exit', () => resolve());
    child.kill();
  });
}
