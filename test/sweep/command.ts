/** Runs a command line in a simulated process of its own. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { main } from '../../src/pulsar/cli/commands.js';
import { pass, type Stage } from '../pulsar/classic/stage.js';
import { Process, runningProcess } from '../world/machine/loop.js';
import { addressesOf } from '../world/on-model.js';
import { type Fault, Interceptor } from './interceptor.js';

export interface Command {
  readonly line: string;
  /** The configuration. By default, its clusters are those of the stage. */
  readonly config?: object;
  /** The operator's answer to each question. Without it, there is no terminal. */
  readonly answer?: boolean;
  /** The operator presses Ctrl-C after this time. */
  readonly patienceMs?: number;
  /** The command is killed at its first line, request or write that matches. */
  readonly endsAt?: RegExp;
}

export interface Ended {
  readonly exit: number | 'killed' | 'crashed' | 'hung';
  readonly lines: readonly string[];
  readonly traffic: Interceptor;
}

const LIMIT_MS = 1_500_000;
/** Long enough for a round of the audit, and for a lasting failure to become a problem. */
const RUN_MS = 150_000;
/** The time for the brokers, and for a running process, to act on the last request. */
const SETTLE_MS = 5_000;

/** `onEvent` gets each printed line, each route before its request is served, and each write. */
export function runCommand(
  stage: Stage,
  command: Command,
  fault?: Fault,
  onEvent?: (text: string) => void,
): Promise<Ended> {
  const test = runningProcess() as Process;
  const own = new Process(test.loop, 'command');
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-sweep-'));
  const file = join(folder, 'isthmus.json');
  const lines: string[] = [];
  return new Promise((resolve) => {
    const end = (exit: Ended['exit']) => {
      if (own.state === 'dead') return;
      own.kill();
      rmSync(folder, { recursive: true });
      test.after(SETTLE_MS, () => resolve({ exit, lines, traffic }));
    };
    const note = (text: string) => (command.endsAt?.test(text) ? end('killed') : onEvent?.(text));
    const print = (text: string) => {
      lines.push(...text.replaceAll(file, 'FILE').split('\n'));
      note(text);
    };
    const traffic = new Interceptor(Object.values(stage.brokers), own, fault, () => end('killed'), note);
    own.after(LIMIT_MS, () => end('hung'));
    own.after(0, () => {
      const running = command.line === 'run' ? runProgram(stage, command, print) : runMain(stage, command, file, print);
      running.then(end, (error: Error) => {
        print(String(error.stack));
        end('crashed');
      });
    });
  });
}

export function urlsOf(cluster: string) {
  const { serviceUrl, adminUrl } = addressesOf(cluster);
  return { serviceUrls: serviceUrl, adminUrls: adminUrl };
}

function runMain(
  stage: Stage,
  { line, config, answer, patienceMs = LIMIT_MS }: Command,
  file: string,
  print: (text: string) => void,
) {
  const clusters = Object.keys(stage.brokers).map((name) => [name, urlsOf(name)]);
  writeFileSync(file, JSON.stringify({ clusters: Object.fromEntries(clusters), ...config }));
  const confirm = async (question: string) => {
    print(question);
    return answer === true;
  };
  const terminal = { confirm: answer === undefined ? undefined : confirm, clear: () => undefined };
  const before = process.listeners('SIGHUP');
  // A killed command cannot remove its listener from the real process.
  runningProcess()?.onEnd.add(() => {
    for (const one of process.listeners('SIGHUP')) if (!before.includes(one)) process.off('SIGHUP', one);
  });
  return main([...line.split(' '), '--config', file], { log: print, error: print }, () => pass(patienceMs), terminal);
}

/** `run` does not end, so its result is that of `status --fail-on warning` after some minutes. */
async function runProgram(stage: Stage, { config = {} }: Command, print: (text: string) => void): Promise<number> {
  const program = stage.program('swept', config);
  await pass(RUN_MS);
  const { problems } = program.status();
  if (problems === undefined) throw new Error('the status has no list of problems');
  for (const { code, cause } of problems) print(`${code}: ${cause}`);
  return problems.length === 0 ? 0 : 1;
}
