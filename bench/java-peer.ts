/**
 * Runs Pulsar's own Java classes as a benchmark baseline. The Java program in bench/peer is built with Maven and reads commands
 * from standard input. These benchmarks are skipped if Java 25 or Maven is missing.
 */
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process';
import { statSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { findJava, MIN_JAVA } from '../scripts/real-brokers/java-home.js';

const folder = fileURLToPath(new URL('../../bench/peer', import.meta.url));

/** Starts the Java process that benchmarks Pulsar's own classes, or returns the reason why it cannot start. */
export async function startPeer(): Promise<JavaPeer | string> {
  const java = findJava();
  if (java === undefined) return `Java ${MIN_JAVA} or newer was not found (JAVA_HOME, the path, the usual folders)`;
  const target = join(folder, 'target');
  const changedMs = (...path: string[]) => statSync(join(...path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  if (
    changedMs(target, 'classes/isthmus/bench/Peer.class') < changedMs(folder, 'src/main/java/isthmus/bench/Peer.java')
  ) {
    try {
      const env = { ...process.env, JAVA_HOME: java.home };
      execFileSync('mvn', ['-q', '-B', '-f', join(folder, 'pom.xml'), 'package'], { env, stdio: 'pipe' });
    } catch (error) {
      return `Maven did not build the Java peer: ${error instanceof Error ? error.message.split('\n')[0] : error}`;
    }
  }
  const options = [`@${join(folder, 'jvm.args')}`];
  const classpath = [join(target, 'classes'), join(target, 'lib', '*')].join(delimiter);
  const peer = new JavaPeer(
    spawn(join(java.home, 'bin', 'java'), [...options, '-cp', classpath, 'isthmus.bench.Peer']),
  );
  await peer.ask('info');
  return peer;
}

export class JavaPeer {
  private readonly waiting: ((line: string) => void)[] = [];

  constructor(private readonly process: ChildProcessWithoutNullStreams) {
    createInterface(process.stdout).on('line', (line) => this.waiting.shift()?.(line));
    process.on('exit', () => {
      for (const resolve of this.waiting.splice(0)) resolve('{"error":"the Java peer has ended"}');
    });
  }

  async ask(command: string): Promise<Record<string, unknown>> {
    const line = await new Promise<string>((resolve) => {
      this.waiting.push(resolve);
      this.process.stdin.write(`${command}\n`);
    });
    const answer = JSON.parse(line) as Record<string, unknown>;
    if (answer.error !== undefined) throw new Error(`the Java peer: ${String(answer.error)}`);
    return answer;
  }

  async nsPerOp(command: string): Promise<number> {
    return Number((await this.ask(command)).nsPerOp);
  }

  async stop(): Promise<void> {
    await this.ask('quit');
  }
}
