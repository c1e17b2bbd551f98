/**
 * Runs `program.ts` against a target server in this process. The server goes down for a while, and the program is killed with
 * SIGKILL again and again. At the end, the server must have every line, and must have accepted each key in order.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { startFakeTarget } from 'isthmus/https-sender/testing';
import { readFlights } from '../demo/flights.js';
import { type Comparison, compare } from './compare.js';

const PROGRAM = fileURLToPath(new URL('./program.ts', import.meta.url));
const OUTAGE_MS = 1_000;
/** The server's response delay in milliseconds, so that requests are in flight when the sender is killed. */
const ANSWER_MS = 10;
/**
 * The maximum number of duplicate records per kill of the HTTPS sender. Each of its 4 lanes may resend 500 records. The demo may
 * also resubmit 500 records that the sender had stored but not yet confirmed.
 */
export const MOST_DUPLICATES = 2_500;

export interface StoryOptions {
  readonly records: number;
  readonly kills: number;
  /** An empty folder for the files of this run. */
  readonly folder: string;
  readonly print: (line: string) => void;
}

export async function runStory({ records, kills, folder, print }: StoryOptions): Promise<Comparison> {
  const lines = await flights(records);
  const target = await startFakeTarget({ topics: { flights: {} } });
  const arrived = () => target.stored('flights').length;
  const distinct = new Set<string>();
  /** The target server stalls after receiving this many distinct records, so the sender cannot finish before it is killed. */
  let limit = Number.POSITIVE_INFINITY;
  let isHolding = false;
  target.respond = async (_, handle) => {
    if (isHolding) return new Promise(() => undefined);
    const before = arrived();
    const answer = handle();
    for (const { payload } of target.stored('flights').slice(before)) distinct.add(Buffer.from(payload).toString());
    isHolding = arrived() > before && distinct.size >= limit;
    if (isHolding) return new Promise(() => undefined);
    await sleep(ANSWER_MS);
    return answer;
  };
  const { url, caPem, credential } = target;
  const file = join(folder, 'flights.ndjson');
  const config = join(folder, 'config.json');
  const remote = { url, caPem, topic: 'flights', ...credential };
  // The files have the records and the password, so only their owner may read them.
  writeFileSync(file, `${lines.join('\n')}\n`, { mode: 0o600 });
  writeFileSync(config, JSON.stringify({ file, folder: join(folder, 'outbox'), remote }), { mode: 0o600 });
  const start = (line: number) => new Life(['--import', 'tsx', PROGRAM, config, `${line}`]);
  try {
    print(`sending ${records} records to ${url}`);
    let stored = 0;
    for (let kill = 1; kill <= kills; kill++) {
      limit = (records * kill) / (kills + 1);
      const life = start(stored);
      await life.until(() => isHolding);
      if (kill === 1) {
        await target.down();
        print(`the target goes down with ${arrived()} messages, and comes back`);
        await sleep(OUTAGE_MS);
        await target.up();
      }
      await life.kill();
      isHolding = false;
      stored = Math.max(stored, life.stored);
      print(`kill -9: ${stored} records were stored, and ${distinct.size} of ${records} have arrived`);
    }
    limit = Number.POSITIVE_INFINITY;
    await start(stored).ended;
    print(`the program has ended, and ${arrived()} messages have arrived`);
    return compare(lines, target.accepted('flights'));
  } finally {
    await target.down();
  }
}

/** Returns real flight records as JSON, each with its number. */
async function flights(count: number): Promise<string[]> {
  return (await readFlights(count)).map(({ key, value }, row) => {
    const flight = JSON.parse(new TextDecoder().decode(value)) as object;
    return JSON.stringify({ row, ...flight, origin: key.split('-')[0] });
  });
}

/** One process that runs an example program. */
export class Life {
  /** The number of input lines that the sender process has reported as stored on disk. */
  stored = 0;
  readonly ended: Promise<void>;
  private readonly process: ChildProcess;
  private code: number | null | undefined;

  constructor(nodeArguments: readonly string[]) {
    this.process = spawn(process.execPath, nodeArguments);
    let log = '';
    this.process.stderr?.on('data', (text: Buffer) => {
      log += text;
    });
    this.process.stdout?.on('data', (text: Buffer) => {
      this.stored = Math.max(this.stored, ...`${text}`.trim().split('\n').map(Number));
    });
    // Kill the child process when this process exits.
    const end = () => this.process.kill('SIGKILL');
    process.once('exit', end);
    this.ended = new Promise((resolve, reject) => {
      this.process.once('close', (code, signal) => {
        process.off('exit', end);
        this.code = code;
        if (code === 0 || signal === 'SIGKILL') resolve();
        else reject(new Error(`the program failed with exit code ${code}: ${log}`));
      });
    });
  }

  /** Waits until the condition is true or the program has ended. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition() && this.code === undefined) await sleep(5);
  }

  /** Asks the program to stop. Rejects unless it ends by itself with exit code 0. */
  async stop(): Promise<void> {
    this.process.kill('SIGTERM');
    await this.ended;
  }

  async kill(): Promise<void> {
    this.process.kill('SIGKILL');
    await this.ended;
    if (this.process.signalCode !== 'SIGKILL') throw new Error('the program ended before it was killed');
  }
}
