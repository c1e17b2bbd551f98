/** Starts Apicurio Registry in memory, on a free port, for the tests of the Avro recipe. It offers the API of Confluent's registry. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePort } from '../free-ports.js';
import { findJava, MIN_JAVA } from '../real-brokers/java-home.js';
import { ready } from './server.js';

const VERSION = '2.3.1.Final';
const NAME = `apicurio-registry-app-${VERSION}`;

export interface SchemaRegistry {
  /** The base URL of Confluent's API. */
  readonly url: string;
  stop(): Promise<void>;
}

/** Maven downloads the registry the first time. */
export async function startSchemaRegistry(): Promise<SchemaRegistry> {
  const home = findJava()?.home;
  if (home === undefined) throw new Error(`Java ${MIN_JAVA} or newer is missing: install a JDK`);
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-registry-'));
  const run = (program: string, ...call: string[]) => promisify(execFile)(program, call, { cwd: folder });
  const artifact = `io.apicurio:apicurio-registry-app:${VERSION}:tar.gz:all`;
  await run('mvn', '-B', '-q', 'dependency:copy', `-Dartifact=${artifact}`, `-DoutputDirectory=${folder}`);
  await run('tar', 'xzf', `${NAME}-all.tar.gz`);

  const port = await freePort();
  const options = [
    '-Xmx512m',
    '-XX:TieredStopAtLevel=1',
    '-Dquarkus.http.host=127.0.0.1',
    `-Dquarkus.http.port=${port}`,
  ];
  const call = [...options, '-Dquarkus.log.console.stderr=true', '-jar', `${NAME}-runner.jar`];
  const server = spawn(join(home, 'bin', 'java'), call, { cwd: folder, stdio: ['ignore', 'ignore', 'pipe'] });
  const kill = () => server.kill('SIGKILL');
  process.once('exit', kill);
  await ready(server, 'Listening on');
  return {
    url: `http://127.0.0.1:${port}/apis/ccompat/v6`,
    stop: async () => {
      process.off('exit', kill);
      if (kill()) await once(server, 'exit');
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
