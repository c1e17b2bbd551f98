/** Runs Clients.java: the producers, readers and consumers of a fault run, all in one Java process. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, createWriteStream, openSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { CLIENT_STACK, type JavaTools } from '../pulsar/java.js';
import { type History, parseSighting } from './history.js';

const SOURCE = fileURLToPath(new URL('Clients.java', import.meta.url));

type Command = 'open' | 'write' | 'stopWriting' | 'writeEachKey' | 'read' | 'consume' | 'stopConsuming';

export class Clients {
  /** Rejects if the Java process ends before `stop`. */
  readonly crashed: Promise<never>;
  private readonly child: ChildProcess;
  private readonly answers: (() => void)[] = [];
  private isStopped = false;

  constructor(tools: JavaTools, folder: string, history: History) {
    const log = openSync(join(folder, 'clients.log'), 'a');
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

  stop(): void {
    this.isStopped = true;
    this.child.kill('SIGKILL');
  }
}
