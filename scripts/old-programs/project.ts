/** Puts the examples of a release into a project in which today's package is installed. */
import { existsSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { checkOut, type Release } from '../releases.js';

const MODULES = fileURLToPath(new URL('../../node_modules', import.meta.url));

/** The packages that the examples use beside isthmus. */
const PACKAGES = [
  '@types/node',
  '@types/better-sqlite3',
  '@types/pg',
  '@nats-io/jetstream',
  '@nats-io/kv',
  '@nats-io/transport-node',
  '@opentelemetry/api',
  '@platformatic/kafka',
  '@redis/client',
  'fast-check',
  'lmdb',
  'tsx',
  'vitest',
  'hyparquet',
  'hyparquet-compressors',
  'vega-datasets',
];

/**
 * These need libraries that only the long tests install. From 0.11.0 on, so do `avro`, `kafka/monitored` and
 * `guide/aws-crt-codecs.ts`.
 */
const RECIPES = ['copy', 'drizzle', 'knex', 'kysely', 'prisma'].map((name) => `postgres/${name}.ts`);

/** Beside the recipes, these are no programs of a user: they import scripts, tests or build tools of the repository. */
const LEFT_OUT: Readonly<Record<Release, readonly string[]>> = {
  '7aaa885': ['pulsar-replicator/demo.ts'],
  a25858d3: ['pulsar-demo', 'playground'],
  '851e82d6': ['pulsar-demo', 'playground'],
  '8bb6baa4': ['pulsar-demo', 'playground'],
  '10d153bc': ['pulsar-demo', 'playground'],
  dca5fb83: ['pulsar-demo', 'playground'],
  '1a2edbd7': ['pulsar-demo', 'playground'],
  e47c31fa: ['pulsar-demo', 'playground'],
  c2004bd6: ['pulsar-demo', 'playground'],
  e716e5da: ['pulsar-demo', 'playground'],
  d57dfed1: ['pulsar-demo', 'playground', ...RECIPES],
  dd2ca7a3: ['pulsar-demo', 'playground', ...RECIPES, 'avro', 'kafka/monitored', 'guide/aws-crt-codecs.ts'],
};

/** Writes the README and the examples of a release into a folder of `project`, and returns that folder. */
export async function addExamples(release: Release, project: string): Promise<string> {
  for (const name of PACKAGES) {
    const link = join(project, 'node_modules', name);
    mkdirSync(dirname(link), { recursive: true });
    if (!existsSync(link)) symlinkSync(join(MODULES, name), link, 'junction');
  }
  const folder = join(project, release);
  await checkOut(release, folder, 'examples', 'README.md');
  for (const path of LEFT_OUT[release]) rmSync(join(folder, 'examples', path), { recursive: true });
  // The examples read their data from `../../node_modules`.
  symlinkSync(join(project, 'node_modules'), join(folder, 'node_modules'), 'junction');
  return folder;
}
