/** Runs Orders.java: numbered Avro messages of every shape on one classic topic. Make one call at a time. */
import { spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import type { Cluster } from './brokers.js';
import { javaTools4 } from './java.js';

export interface OrderShape {
  readonly count: number;
  /** Each name is another version of the schema. */
  readonly version: string;
  readonly isBatched?: boolean;
  readonly isChunked?: boolean;
  readonly isEncrypted?: boolean;
  /** If true, the producer excludes all other clusters. */
  readonly isLocal?: boolean;
  readonly delaySeconds?: number;
  readonly transaction?: 'commit' | 'abort';
}

export interface Orders {
  /** Returns the last sequence id of the producer `shop`. Without a message, that is the one that the broker knows. */
  produce(cluster: Cluster, first: number, shape: OrderShape): Promise<number>;
  /** Acknowledges `count` messages, and with `drains` all further ones. Returns each as its number and its version. */
  consume(
    cluster: Cluster,
    settings: { subscription: string; count: number; drains?: boolean },
  ): Promise<readonly string[]>;
  stop(): void;
}

export async function startOrders(topic: string): Promise<Orders> {
  const { java, options, brokerPath } = await javaTools4();
  const program = fileURLToPath(new URL('Orders.java', import.meta.url));
  const child = spawn(java, [...options, '-XX:TieredStopAtLevel=1', '-cp', brokerPath, program]);
  let errors = '';
  child.stderr.on('data', (text) => (errors += text));
  child.stdin.on('error', (error) => (errors += error));
  const answers = createInterface(child.stdout)[Symbol.asyncIterator]();
  const pair = generateKeyPairSync('rsa', { modulusLength: 2_048 });
  const urlOf = (pem: string | Buffer) => `data:application/x-pem-file;base64,${btoa(String(pem))}`;
  const publicKey = urlOf(pair.publicKey.export({ type: 'spki', format: 'pem' }));
  const privateKey = urlOf(pair.privateKey.export({ type: 'pkcs1', format: 'pem' }));
  const call = async ({ serviceUrl }: Cluster, settings: object) => {
    child.stdin.write(`${JSON.stringify({ serviceUrl, topic, publicKey, privateKey, ...settings })}\n`);
    const answer = await answers.next();
    if (answer.done) throw new Error(`the Java client has ended:\n${errors.slice(-4_000)}`);
    return JSON.parse(answer.value);
  };
  return {
    produce: (cluster, first, shape) => call(cluster, { first, ...shape }),
    consume: call,
    stop: () => void child.kill('SIGKILL'),
  };
}
