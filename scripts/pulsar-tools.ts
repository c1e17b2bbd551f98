/**
 * Checks whether the tests with real Pulsar brokers can run on this machine. Exit code 0: they can. 3: Java or Maven is missing.
 * 1: Java and Maven exist, but Pulsar's jars cannot be downloaded.
 */
import { spawnSync } from 'node:child_process';
import { javaTools, javaTools4, proxyPath } from './pulsar/java.js';

const named = process.env.PULSAR_A !== undefined && process.env.PULSAR_B !== undefined;
const maven = spawnSync('mvn', ['--version'], { stdio: 'ignore' });
if (!named && maven.error !== undefined) {
  console.log('test:pulsar skipped: Maven is missing (`mvn` is not on the path)');
  process.exit(3);
}
try {
  await proxyPath(await javaTools());
  await javaTools4();
} catch (error) {
  const text = error instanceof Error ? error.message : String(error);
  const isMissing = / is missing/.test(text);
  console.log(`test:pulsar ${isMissing ? 'skipped' : 'cannot run'}: ${text}`);
  process.exit(isMissing ? 3 : 1);
}
