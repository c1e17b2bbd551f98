/** Calls the program in the process of the test. */
import { execFileSync } from 'node:child_process';
import type { Call } from '../../../src/pulsar/cli/arguments.js';
import { main } from '../../../src/pulsar/cli/commands.js';
import type { Invocation } from '../../../src/pulsar/cli/invocation.js';
import type { Terminal } from '../../../src/pulsar/cli/terminal.js';

/** Runs a command, and returns its exit code and what it printed. */
export async function called(args: readonly string[], stopped?: () => Promise<void>) {
  const [out, errors]: [string[], string[]] = [[], []];
  const print = { log: (text: string) => out.push(text), error: (text: string) => errors.push(text) };
  const code = await main(args, print, stopped);
  return { code, out: out.join('\n'), errors: errors.join('\n') };
}

/** Lets `sh` run each line, and returns the arguments that the program gets from it. */
export function throughShell(...lines: readonly string[]): string[][] {
  const script = [`isthmus() { printf '%s\\0' "$@"; printf '\\0'; }`, ...lines].join('\n');
  const output = execFileSync('sh', { input: script, encoding: 'utf8' });
  return output.split('\0\0').flatMap((call) => (call === '' ? [] : [call.split('\0')]));
}

/** The input of a command whose two outputs go to `said`. */
export function invocationOf(call: Call, said: string[], confirm?: Terminal['confirm']): Invocation {
  const say = (text: string) => said.push(text);
  const terminal = { confirm, clear: () => undefined };
  return { call, print: { log: say, error: say }, terminal, stopped: async () => undefined };
}
