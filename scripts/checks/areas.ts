/** The areas of `npm run test:long`. Together they have every test that the gate does not run. */
import { readdirSync } from 'node:fs';
import { choice, project, script } from './common.js';
import type { Tool } from './provide.js';
import type { Step } from './steps.js';

export interface Area {
  readonly about: string;
  /** The time that the area takes on two cores, if another job runs beside it. */
  readonly minutes: number;
  readonly tools?: readonly Tool[];
  /** True if its steps use the packed package. */
  readonly isPacked?: boolean;
  readonly steps: readonly Step[];
}

/** The areas of the files in test/servers/pulsar/long, by the start of their names. Any other file belongs to `replication`. */
const BROKER_FILES = {
  moves: /^(move|cutover)/,
  operations: /^(switch|verify|check|commands|config|health|losses|policies|topic-creation)/,
  production: /^production/,
  deployments: /^(deployments|secure|bad-input|broker-limits|message-size)/,
  adapter: /^(admin|identity|layout|leader|remote|restore|source|state|java-client|fault-run-clients)/,
};

const MORE_TOOLS: Readonly<Record<string, readonly Tool[]>> = { operations: ['prometheus'], moves: ['haproxy'] };

function onBrokers(area: keyof typeof BROKER_FILES | 'replication', minutes: number, about: string): Area {
  const areaOf = (file: string) => Object.entries(BROKER_FILES).find(([, start]) => start.test(file))?.[0];
  const files = readdirSync(new URL('../../test/servers/pulsar/long', import.meta.url), {
    recursive: true,
    encoding: 'utf8',
  })
    .filter((file) => file.endsWith('.pulsar.test.ts') && (areaOf(file) ?? 'replication') === area)
    .map((file) => `test/servers/pulsar/long/${file}`);
  const command = `vitest run --project pulsar ${files.join(' ')}`;
  return {
    about: `on real brokers: ${about}`,
    minutes,
    tools: ['pulsar', ...(MORE_TOOLS[area] ?? [])],
    isPacked: true,
    steps: [{ name: area, command, hasTests: true }],
  };
}

const faultRun = (name: string, options: string): Step => ({
  name,
  command: `npm run --silent chaos -- --seed 1 --minutes 3 --rate 50 ${options}`,
});

const onReadyStore = (store: string, tests: string): Step => ({
  name: `stores:${store}`,
  command: `vitest run --project ${tests}`,
  env: { ISTHMUS_STORE_SEEDS: '1-100' },
  hasTests: true,
});

const TABLE = {
  replication: onBrokers('replication', 20, 'takeovers, outages, limits, three clusters, many topics'),
  moves: onBrokers('moves', 27, 'moves and cut-overs, also from older versions of Pulsar'),
  operations: onBrokers('operations', 22, 'switch, verify, check, losses, policies, topic creation'),
  deployments: onBrokers('deployments', 16, 'ZooKeeper, proxies, rolling restarts, TLS and rights'),
  production: onBrokers('production', 12, "all jobs in one story, with Pulsar's features switched on"),
  adapter: onBrokers('adapter', 6, 'each port of the Pulsar adapter'),
  kafka: {
    about:
      'from Kafka to PostgreSQL: elections, hung brokers, long locks, lost hosts, stops, SASL, and Java as the judge',
    minutes: 40,
    tools: ['kafka', 'postgres'],
    steps: [project('kafkaLong')],
  },
  destination: {
    about:
      'the PostgreSQL destination under slow faults and on PostgreSQL 17, and its recipes, with a schema registry for Avro; three clusters of two nodes',
    minutes: 18,
    tools: ['postgres', 'java'],
    steps: [project('destination')],
  },
  stores: {
    about: 'testBroker on both ready stores, with 100 seeds each',
    minutes: 100,
    tools: ['postgres'],
    steps: [onReadyStore('sqlite', 'slow sqlite/broker'), onReadyStore('postgres', 'postgres ready-store/broker')],
  },
  faults: {
    about: 'random faults on real clusters, for replication, restores and moves',
    minutes: 25,
    tools: ['pulsar'],
    steps: [faultRun('faults', ''), faultRun('faults:restores', '--restores'), faultRun('faults:moves', '--move')],
  },
  heavy: {
    about:
      'without Pulsar: all fixed seeds, large loads, killed processes, the types of the tests, and the API reference',
    minutes: 60,
    tools: ['postgres', 'redis'],
    isPacked: true,
    steps: [
      project('heavy'),
      project('mocked'),
      {
        ...project('postgres'),
        name: 'killed',
        command: 'vitest run --project postgres killed three-brokers',
        env: { ISTHMUS_CASES: 'all' },
      },
      choice('check', 'types'),
      ...['docs', 'demo:remote', 'demo:redis'].map(script),
    ],
  },
  seeds: {
    about: 'all random cases and each simulated world, with a new seed',
    minutes: 45,
    tools: ['redis'],
    steps: [
      { name: 'seeds', command: 'npm run --silent test:more -- random', hasTests: true },
      { name: 'seeds:clusters', command: 'node --import tsx test/replication/cluster/courses/run.ts 300' },
    ],
  },
  world: {
    about: 'the simulated Pulsar agrees with a real broker, reaches its marks, and finds past faults',
    minutes: 20,
    tools: ['pulsar'],
    steps: [
      choice('test:more', 'traits'),
      { name: 'world:marks', command: 'npm run --silent world -- --first 100400 --seeds 300 --marks' },
      { name: 'world:standby-marks', command: 'npm run --silent world -- --standby --seeds 120 --marks' },
      choice('test:more', 'past-faults'),
    ],
  },
  mutants: {
    about: 'each deliberate error in the source must be caught',
    minutes: 100,
    steps: [
      project('mutants'),
      { name: 'mutants:all', command: 'npm run --silent test:more -- mutants' },
      { name: 'mutants:laws', command: 'npm run --silent mutation -- laws' },
    ],
  },
  sweep: {
    about: 'each request of each command fails in turn, and the command is killed after each write',
    minutes: 40,
    steps: [choice('test:more', 'sweep')],
  },
  installs: {
    about: 'installations from a git URL and from a tarball',
    minutes: 3,
    steps: [choice('check', 'installs')],
  },
  peers: {
    about: 'the package beside the lowest and the latest version of each peer, and beside OpenTelemetry',
    minutes: 9,
    tools: ['kafka', 'postgres'],
    isPacked: true,
    steps: [project('peers')],
  },
  compiled: {
    about: 'native packages that are large or slow to install: SQLite and aws-crt',
    minutes: 3,
    steps: [
      {
        name: 'tools:compiled',
        command: 'node scripts/install.mjs better-sqlite3@13.3.0 aws-crt@1.33.3',
        // Without optimisation, the packages compile in a third of the time.
        env: { CFLAGS: '-O0', CXXFLAGS: '-O0', JOBS: 'max' },
      },
      project('compiled'),
    ],
  },
  browser: {
    about: 'the status page and the playground',
    minutes: 2,
    tools: ['chromium'],
    steps: [project('browser')],
  },
  deploy: {
    about: 'alerts, dashboard, unit file, container image and switch programs',
    minutes: 3,
    tools: ['prometheus', 'systemd', 'haproxy'],
    steps: [project('deploy')],
  },
} satisfies Record<string, Area>;

export const AREAS: Readonly<Record<string, Area>> = TABLE;

export function stepsOf({ steps, minutes }: Area): readonly Step[] {
  return steps.map((step) => ({ ...step, limitMinutes: 15 + 3 * minutes }));
}

/**
 * The steps that a release needs after the gate, which provides their tools. Two lists run at a time. The brokers are in one list,
 * and the mutants beside them use one core.
 */
export const OF_RELEASE: readonly (readonly Step[])[] = [
  [TABLE.production, TABLE.faults, TABLE.kafka],
  [TABLE.mutants],
  [TABLE.seeds],
  [TABLE.sweep],
  [TABLE.heavy],
].map((areas) => areas.flatMap(stepsOf));
