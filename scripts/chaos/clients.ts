/** Runs Clients.java: the producers, readers and consumers of a fault run, all in one Java process. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, createWriteStream, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { CLIENT_STACK, type JavaTools } from '../real-brokers/java.js';
import { type History, parseSighting } from './history.js';

const SOURCE = fileURLToPath(new URL('Clients.java', import.meta.url));

type Command = 'open' | 'close' | 'write' | 'stopWriting' | 'writeEachKey' | 'read' | 'consume' | 'stopConsuming';

export class Clients {
  /** Rejects if the Java process ends before `stop`. */
  readonly crashed: Promise<never>;
  private readonly child: ChildProcess;
  private readonly answers: (() => void)[] = [];
  private readonly logFile: string;
  private isStopped = false;

  constructor(tools: JavaTools, folder: string, history: History) {
    this.logFile = join(folder, 'clients.log');
    const log = openSync(this.logFile, 'a');
    const jvm = ['-Xmx512m', CLIENT_STACK, '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', ...tools.options];
    this.child = spawn(tools.java, [...jvm, '-cp', tools.brokerPath, SOURCE], { stdio: ['pipe', 'pipe', log] });
    closeSync(log);
    const { stdin, stdout } = this.child;
    if (stdin === null || stdout === null) throw new Error('the Java clients have no pipes');
    stdin.on('error', () => undefined);
    stdout.pipe(createWriteStream(join(folder, 'history.txt')));
    createInterface(stdout).on('line', (line) => {
      if (this.isStopped) return;
      if (line.startsWith('done ')) return this.answers[Number(line.slice('done '.length))]?.();
      const sighting = parseSighting(line);
      if (sighting !== undefined) history.add(sighting);
    });
    this.crashed = new Promise((_, reject) => {
      this.child.once(
        'exit',
        () => this.isStopped || reject(new Error('the Java clients have ended; see clients.log')),
      );
    });
    this.crashed.catch(() => undefined);
  }

  /** Resolves when the Java process has carried out the command. */
  call(command: Command, cluster: string, ...args: readonly (string | number)[]): Promise<void> {
    return new Promise((resolve) => {
      const number = this.answers.push(resolve) - 1;
      this.child.stdin?.write(`${[number, command, cluster, ...args].join(' ')}\n`);
    });
  }

  /** Returns the time and the text of the last error after which a client has tried again. */
  lastError(): string | undefined {
    return readFileSync(this.logFile, 'utf8')
      .match(/\d\d:[\d:.]+ trying again after .*/g)
      ?.at(-1);
  }

  stop(): void {
    this.isStopped = true;
    this.child.kill('SIGKILL');
  }
}
