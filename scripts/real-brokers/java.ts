/**
 * Finds Java 25 or newer, and Maven. Maven downloads Pulsar's jars into a cache folder and compiles the Java test client (in
 * java/). The build is repeated only when pom.xml or the client's sources change.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, delimiter, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { findJava, MIN_JAVA } from './java-home.js';

const HERE = fileURLToPath(new URL('.', import.meta.url));
const CACHE = fileURLToPath(new URL('../../node_modules/.cache/isthmus-pulsar', import.meta.url));

/**
 * The stack size of the Java clients' threads. The consumers of Pulsar 5.0.1 can recurse once for each message of a backlog. With
 * the default size, they then drop a message or stop, and a test would take that for a fault of isthmus.
 */
export const CLIENT_STACK = '-Xss256m';

/** What is needed to start brokers and Java clients: paths and JVM options. */
export interface JavaTools {
  readonly java: string;
  readonly brokerPath: string;
  /** The class path with Pulsar's jars and the compiled Java test client. */
  readonly clientPath: string;
  /** An archive of the Java classes that a broker loads (CDS archive). With it, a broker starts in half the time. */
  readonly brokerArchive: string;
  /** JVM options for every process: access to internal packages, and the logging configuration. */
  readonly options: readonly string[];
}

/** Internal packages of the JVM that Netty, RocksDB and the broker's load report use. */
const OPENED = [
  ...['java.base/java.nio', 'java.base/jdk.internal.misc', 'java.base/java.lang', 'java.base/sun.net'],
  ...['java.base/jdk.internal.platform', 'java.base/sun.nio.ch', 'java.management/sun.management'],
  'jdk.management/com.sun.management.internal',
];

/**
 * Finds Java and builds everything that is missing, which takes one or two minutes the first time. Calls `onDownload` with the
 * number of files that Maven has downloaded so far. Rejects with a description of what is missing.
 */
export async function javaTools(onDownload: (files: number) => void = () => undefined): Promise<JavaTools> {
  const found = findJava();
  if (found === undefined) {
    throw new Error(
      `Java ${MIN_JAVA} or newer is missing: JAVA_HOME, the path and the usual folders do not have it. ` +
        'Install a JDK, or set PULSAR_A and PULSAR_B to use running clusters.',
    );
  }
  mkdirSync(CACHE, { recursive: true });
  await underLock(join(CACHE, 'lock'), () => build(found.home, onDownload));
  const options = [
    ...['-Dio.netty.tryReflectionSetAccessible=true', '--enable-native-access=ALL-UNNAMED'],
    `-Dlog4j2.configurationFile=${join(HERE, 'log4j2.xml')}`,
    '--sun-misc-unsafe-memory-access=allow',
    ...OPENED.map((name) => `--add-opens=${name}=ALL-UNNAMED`),
  ];
  const brokerPath = join(CACHE, 'lib', '*');
  return {
    java: join(found.home, 'bin', 'java'),
    brokerPath,
    clientPath: [join(CACHE, 'classes'), brokerPath].join(delimiter),
    brokerArchive: join(CACHE, `broker-${found.version}.jsa`),
    options,
  };
}

/** The jars of the brokers that the proxy needs too: telemetry, and the logging and JSON libraries that it uses. */
const SHARED_WITH_PROXY = /^(pulsar-opentelemetry|opentelemetry|prometheus-metrics|slog|log4j-slf4j2|jackson-core)-/;

/** Returns the class path of the Pulsar proxy. Downloads its jars the first time. */
export async function proxyPath(tools: JavaTools): Promise<string> {
  const lib = await jarsOf(tools, 'proxy');
  const shared = readdirSync(join(CACHE, 'lib')).filter((name) => SHARED_WITH_PROXY.test(name));
  return [...shared.map((name) => join(CACHE, 'lib', name)), join(lib, '*')].join(delimiter);
}

/** The further releases that are tested as the source of a move, each with the release of its module for telemetry. */
export const OTHER_RELEASES = { '3.0.7': '4.0.7', '3.3.6': '4.0.7', '4.2.4': '4.2.4' } as const;
export type OtherRelease = keyof typeof OTHER_RELEASES;

/** Like `javaTools`, with the broker and the client of Pulsar 4.0. */
export async function javaTools4(): Promise<JavaTools> {
  const tools = await javaTools();
  return withJars(tools, await jarsOf(tools, 'v4'));
}

/** Like `javaTools`, with the broker of the first release that has scalable topics. */
export async function javaTools501(): Promise<JavaTools> {
  const tools = await javaTools();
  return withJars(tools, await jarsOf(tools, '.', '5.0.1', ['-Dpulsar.version=5.0.1']));
}

/** Like `javaTools`, with the broker of another release. */
export async function releaseTools(release: OtherRelease): Promise<JavaTools> {
  const tools = await javaTools();
  const properties = [`-Dpulsar.version=${release}`, `-Dtelemetry.version=${OTHER_RELEASES[release]}`];
  return withJars(tools, await jarsOf(tools, 'releases', release, properties));
}

function withJars(tools: JavaTools, lib: string): JavaTools {
  const brokerPath = join(lib, '*');
  return {
    java: tools.java,
    brokerPath,
    clientPath: [join(CACHE, 'classes'), brokerPath].join(delimiter),
    brokerArchive: join(lib, basename(tools.brokerArchive)),
    options: [
      ...tools.options,
      ...['java.io', 'java.util.zip'].map((name) => `--add-opens=java.base/${name}=ALL-UNNAMED`),
    ],
  };
}

/** Returns the folder with the jars that the pom.xml in a folder beside this file names. Downloads them the first time. */
export async function jarsOf(
  { java }: Pick<JavaTools, 'java'>,
  folder: string,
  name = folder,
  properties: readonly string[] = [],
): Promise<string> {
  const [cache, pom] = [`${CACHE}-${name}`, `${folder}/pom.xml`];
  const [lib, stampFile, stamp] = [join(cache, 'lib'), join(cache, 'stamp'), hashOf([pom]) + properties.join()];
  mkdirSync(cache, { recursive: true });
  await underLock(join(cache, 'lock'), async () => {
    if (existsSync(stampFile) && readFileSync(stampFile, 'utf8') === stamp) return;
    rmSync(lib, { recursive: true, force: true });
    const goal = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies';
    await runMaven(dirname(dirname(java)), pom, [
      ...properties,
      `-DoutputDirectory=${lib}`,
      '-DincludeScope=runtime',
      goal,
    ]);
    writeFileSync(stampFile, stamp);
  });
  return lib;
}

async function build(javaHome: string, onDownload: (files: number) => void): Promise<void> {
  const stampFile = join(CACHE, 'stamp');
  const stamps = [hashOf(['pom.xml']), hashOf(programFiles())] as const;
  const [lastPom, lastProgram] = existsSync(stampFile) ? readFileSync(stampFile, 'utf8').split(' ') : [];
  if (lastPom === stamps[0] && lastProgram === stamps[1]) return;
  rmSync(stampFile, { force: true });
  // Delete jars if pom.xml has changed, because old ones would stay in the class path. Otherwise keep them, because another
  // process may be using them.
  const old = lastPom === stamps[0] ? ['classes'] : readdirSync(CACHE).filter((name) => name !== 'lock');
  for (const name of old) rmSync(join(CACHE, name), { recursive: true, force: true });
  await runMaven(javaHome, 'pom.xml', [`-Dout=${CACHE}`, 'compile'], onDownload);
  writeFileSync(stampFile, stamps.join(' '));
}

function programFiles(): string[] {
  const names = readdirSync(join(HERE, 'java'), { recursive: true, encoding: 'utf8' });
  return names.filter((name) => name.endsWith('.java')).map((name) => join('java', name));
}

function hashOf(files: readonly string[]): string {
  const hash = createHash('sha256');
  for (const file of [...files].sort()) hash.update(`\0${file}\0`).update(readFileSync(join(HERE, file)));
  return hash.digest('hex');
}

function runMaven(
  javaHome: string,
  pom: string,
  goals: readonly string[],
  onDownload?: (files: number) => void,
): Promise<void> {
  const args = ['-B', '-f', join(HERE, pom), ...goals];
  const options = { env: { ...process.env, JAVA_HOME: javaHome }, maxBuffer: 64 * 1024 * 1024 };
  return new Promise((resolve, reject) => {
    const { stdout } = execFile('mvn', args, options, (error, stdout, stderr) => {
      if (error === null) return resolve();
      if ('code' in error && error.code === 'ENOENT') {
        return reject(new Error('Maven is missing: there is no mvn on the path. It brings the jars of Pulsar.'));
      }
      reject(new Error(`Maven did not build scripts/real-brokers:\n${`${stdout}${stderr}`.trim().slice(-4000)}`));
    });
    let files = 0;
    stdout?.on('data', (text: string) => {
      files += text.split('Downloaded from').length - 1;
      onDownload?.(files);
    });
  });
}

/** Runs `work` with a lock on `file`, so that two processes never do this work at the same time. */
async function underLock(file: string, work: () => Promise<void>): Promise<void> {
  while (!takeLock(file)) await sleep(500);
  try {
    await work();
  } finally {
    rmSync(file, { force: true });
  }
}

function takeLock(file: string): boolean {
  try {
    writeFileSync(file, String(process.pid), { flag: 'wx' });
    return true;
  } catch {
    if (!isHeld(file)) rmSync(file, { force: true });
    return false;
  }
}

/** True if the process that has the lock still runs. */
function isHeld(file: string): boolean {
  try {
    process.kill(Number(readFileSync(file, 'utf8')), 0);
    return true;
  } catch {
    return false;
  }
}
