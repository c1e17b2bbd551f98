/**
 * An application that is never restarted, with Pulsar's Java, Python or Go client. On each topic, it sends numbered messages with
 * seven keys, and has one consumer for each subscription. A subscription is named after its type. The application prints each
 * event. It stops sending at its first input, and exits at the end of its input.
 */
import { type ChildProcessWithoutNullStreams, execFile, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import { javaTools4 } from '../../../../scripts/real-brokers/java.js';
import { pythonClient } from '../judge/program.js';

export const LANGUAGES = ['java', 'python', 'go'] as const;
export const TYPES = ['Exclusive', 'Failover', 'Shared', 'Key_Shared'];
const KEYS = 7;
const PAUSE_MS = 200;

const beside = (name: string) => fileURLToPath(new URL(name, import.meta.url));
const GO_PROGRAM = beside('../../../../node_modules/.cache/isthmus-go/running');

export class RunningApplication {
  readonly failures: string[] = [];
  /** The numbers in the order of their arrival, by topic and subscription. */
  private readonly received = new Map<string, number[]>();
  private readonly confirmed: { readonly topic: string | undefined; readonly number: number }[] = [];
  /** The number of messages for each topic, when the application has stopped sending. */
  private sent: number | undefined;

  private constructor(
    private readonly child: ChildProcessWithoutNullStreams,
    private readonly topics: readonly string[],
    subscriptions: readonly string[],
  ) {
    for (const topic of topics) for (const name of subscriptions) this.received.set(`${topic} ${name}`, []);
    createInterface(child.stdout).on('line', (line) => {
      const [event, topic, number, subscription] = line.split(' ');
      if (event === 'received') this.received.get(`${topic} ${subscription}`)?.push(Number(number));
      else if (event === 'confirmed') this.confirmed.push({ topic, number: Number(number) });
      else if (event === 'sent') this.sent = Number(number);
      else if (event === 'failed') this.failures.push(line);
    });
    let log = '';
    child.stderr.on('data', (text) => {
      log = `${log}${text}`.slice(-2_000);
    });
    child.once('close', () => this.failures.push(`the application has ended: ${log}`));
    onTestFinished(() => this.stop());
  }

  /** The application runs until the end of the test. Only Java has the subscription `Cumulative`. */
  static async start(
    language: (typeof LANGUAGES)[number],
    url: string,
    names: readonly string[],
    subscriptions = TYPES,
  ) {
    const topics = names.map((name) => `persistent://${name}`);
    const args = [url, `${PAUSE_MS}`, subscriptions.join(), topics.join()];
    return new RunningApplication(await launch(language, args), topics, subscriptions);
  }

  /** The number of messages that the slowest consumer has got. */
  get progress(): number {
    return Math.min(...Array.from(this.received.values(), ({ length }) => length));
  }

  stop(): void {
    this.child.kill('SIGKILL');
  }

  stopSending(): void {
    this.child.stdin.write('\n');
  }

  /** The confirmed messages of a topic that a subscription has not got. */
  lacking(name: string, subscription: string): number[] {
    const received = new Set(this.received.get(`persistent://${name} ${subscription}`));
    const own = this.confirmed.filter(({ topic }) => topic === `persistent://${name}`);
    return own.flatMap(({ number }) => (received.has(number) ? [] : number));
  }

  /** The order of a key is that of the first arrivals. A Shared subscription promises none. */
  verdict() {
    const { sent = Number.NaN, topics, failures } = this;
    const confirmed = this.confirmed.length;
    const counts = { missing: 0, outOfOrder: 0, repeated: 0, mostRepeated: 0 };
    for (const [name, numbers] of this.received) {
      const [firsts, lastOfKey] = [new Set(numbers), new Map<number, number>()];
      for (const number of name.endsWith(' Shared') ? [] : firsts) {
        if (number < (lastOfKey.get(number % KEYS) ?? 0)) counts.outOfOrder++;
        lastOfKey.set(number % KEYS, number);
      }
      counts.missing += sent - firsts.size;
      counts.repeated += numbers.length - firsts.size;
      counts.mostRepeated = Math.max(counts.mostRepeated, numbers.length - firsts.size);
    }
    return { confirmed, unconfirmed: sent * topics.length - confirmed, ...counts, failures };
  }
}

async function launch(language: (typeof LANGUAGES)[number], args: readonly string[]) {
  if (language === 'python')
    return spawn('python3', [beside('running.py'), ...args], {
      env: { ...process.env, PYTHONPATH: await pythonClient() },
    });
  if (language === 'java') {
    const { java, brokerPath, options } = await javaTools4();
    const small = ['-Xmx512m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1'];
    return spawn(java, [...small, ...options, '-cp', brokerPath, beside('Running.java'), ...args]);
  }
  return spawn(GO_PROGRAM, args);
}

/** Call this before the tests, because the first build can take minutes. */
export async function buildGoApplication(): Promise<void> {
  await promisify(execFile)('go', ['build', '-buildvcs=false', '-o', GO_PROGRAM, '.'], { cwd: beside('.') });
}
