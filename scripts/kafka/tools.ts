/** Fetches and builds what the runs on Kafka need: its jars, and the Java client. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, renameSync, statSync } from 'node:fs';
import { basename, delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { jarsOf } from '../real-brokers/java.js';
import { findJava, MIN_JAVA } from '../real-brokers/java-home.js';

export const pathOf = (relative: string) => fileURLToPath(new URL(`../../${relative}`, import.meta.url));
const CACHE = pathOf('node_modules/.cache/isthmus-kafka');
/** Checkouts can share the cache, so each has a folder for what it builds. */
const BUILT = join(CACHE, createHash('sha256').update(pathOf('')).digest('hex').slice(0, 8));
const CLASSES = join(BUILT, 'classes');
const CONFLUENT_KAFKA = '2.16.2';

/** The ends of the supported range, and the last release whose tiered storage depends on the wait of a fetch. */
export const KAFKA_RELEASES = { oldest: '3.1.2', earlyTiers: '3.7.2', newest: '4.4.0' } as const;
export type KafkaRelease = (typeof KAFKA_RELEASES)[keyof typeof KAFKA_RELEASES];

export interface KafkaTools {
  readonly java: string;
  readonly classPath: string;
}

export async function kafkaTools(): Promise<KafkaTools> {
  const home = findJava()?.home;
  if (home === undefined) throw new Error(`Java ${MIN_JAVA} or newer is missing: install a JDK`);
  const java = join(home, 'bin', 'java');
  // This path also holds in the bundle of the benchmarks.
  const jars = join(await jarsOf({ java }, '../../scripts/kafka', 'kafka'), '*');
  const tools = { java, classPath: [CLASSES, jars].join(delimiter) };
  compile(tools, 'scripts/kafka/Client.java');
  return tools;
}

/** The class path of a broker of that release. */
export async function classPathOf(tools: KafkaTools, release: KafkaRelease): Promise<string> {
  const jars = await jarsOf(tools, '../../scripts/kafka/releases', `kafka-${release}`, [`-Dkafka.version=${release}`]);
  return [CLASSES, join(jars, '*')].join(delimiter);
}

/** Returns the folder with the Python client of librdkafka. Installs it the first time. */
export function librdkafka(): string {
  const python = execFileSync('python3', ['--version'], { encoding: 'utf8' }).replace(/\s/g, '');
  const folder = join(CACHE, `confluent-kafka-${CONFLUENT_KAFKA}-${python}`);
  if (existsSync(folder)) return folder;
  const draft = mkdtempSync(`${folder}-`);
  const install = ['install', '--quiet', '--target', draft, `confluent-kafka==${CONFLUENT_KAFKA}`];
  execFileSync('python3', ['-m', 'pip', ...install], { stdio: 'pipe' });
  renameSync(draft, folder);
  return folder;
}

/** Puts a class of this repository on the class path. */
export function compile({ java, classPath }: KafkaTools, file: string): void {
  const source = pathOf(file);
  const compiled = join(CLASSES, `${basename(file, '.java')}.class`);
  if (existsSync(compiled) && statSync(compiled).mtimeMs >= statSync(source).mtimeMs) return;
  execFileSync(`${java}c`, ['-proc:none', '--release', `${MIN_JAVA}`, '-cp', classPath, '-d', CLASSES, source]);
}

/** Bundles a program of this repository, which then starts without a compiler. Returns its path. */
export async function bundle(file: string, alias: Record<string, string> = {}): Promise<string> {
  const { build } = await import('esbuild');
  const outfile = join(BUILT, 'programs', file.replace(/\.ts$/, '.mjs'));
  const external = ['pg', '@platformatic/kafka'];
  await build({ entryPoints: [pathOf(file)], outfile, bundle: true, format: 'esm', platform: 'node', external, alias });
  return outfile;
}
