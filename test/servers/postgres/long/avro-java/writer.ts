/** Lets Avro's Java library write records, so that the tests do not decode what `avsc` itself has encoded. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { jarsOf } from '../../../../../scripts/real-brokers/java.js';
import { findJava, MIN_JAVA } from '../../../../../scripts/real-brokers/java-home.js';

const SOURCE = fileURLToPath(new URL('AvroWriter.java', import.meta.url));

/** Returns the bytes of each value under the last schema, which can refer to those before it. The values are in Avro's JSON. */
export async function writeWithJava(schemas: readonly unknown[], values: readonly unknown[]): Promise<Buffer[]> {
  const home = findJava()?.home;
  if (home === undefined) throw new Error(`Java ${MIN_JAVA} or newer is missing: install a JDK`);
  const java = join(home, 'bin', 'java');
  const jars = await jarsOf({ java }, '../../test/servers/postgres/long/avro-java', 'avro');
  const writing = promisify(execFile)(java, ['-XX:TieredStopAtLevel=1', '-cp', join(jars, '*'), SOURCE]);
  writing.child.stdin?.end(JSON.stringify({ schemas, values }));
  const lines = (await writing).stdout.trim().split('\n');
  return lines.map((hex) => Buffer.from(hex, 'hex'));
}
