/** Gives the documented command lines and configurations to today's program, which is ended before it uses the network. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { commandLinesIn, configurationsIn } from '../manual/program-input.js';
import { deployedCommandLines, deployedConfigurations } from './deployment.js';
import { pagesOf } from './documents.js';
import { type Ending, runNode, textOf, write } from './project.js';
import type { Outcome, Trial } from './trial.js';

const CODE_BEFORE_NETWORK = 77;

export function runProgram({ installed, folder }: Trial, args: readonly string[], variables = {}): Promise<Ending> {
  const { bin }: { bin: { isthmus: string } } = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8'));
  const before = new URL('before-network.mjs', import.meta.url).href;
  return runNode(folder, ['--import', before, join(installed, bin.isthmus), ...args], {
    ...variables,
    CODE_BEFORE_NETWORK: String(CODE_BEFORE_NETWORK),
  });
}

/** The program has accepted a command line if it ends well, as `init` does, or if it goes on to look for its configuration. */
export async function checkCommandLines(trial: Trial): Promise<Outcome> {
  const shown = pagesOf(trial.chosen).flatMap(([page, text]) => commandLinesIn(page, text));
  const lines = new Map([...shown, ...deployedCommandLines(trial.chosen)].map((one) => [one.args.join(' '), one]));
  const faults: string[] = [];
  for (const [line, { place, args }] of lines) {
    const ending = await runProgram(trial, [...args, '--config', 'absent.yaml']);
    const isAccepted = ending.code === 0 || /absent\.yaml does not exist/.test(ending.stdout + ending.stderr);
    if (!isAccepted) faults.push(`${place}: isthmus ${line} ${textOf(ending)}`);
  }
  return { count: lines.size, faults };
}

/** The program has accepted a configuration if it goes on to the network without a warning. */
export async function checkConfigurations(trial: Trial): Promise<Outcome> {
  const shown = pagesOf(trial.chosen).flatMap(([page, text]) => configurationsIn(page, text));
  const configurations = [...shown, ...deployedConfigurations(trial.chosen)];
  const faults: string[] = [];
  for (const { place, text } of configurations) {
    const file = write(trial.folder, 'isthmus.yaml', text);
    const ending = await runProgram(trial, ['run', '--config', file], variablesOf(text));
    if (ending.code !== CODE_BEFORE_NETWORK || ending.stderr !== '')
      faults.push(`${place}: with this configuration, isthmus run ${textOf(ending)}`);
  }
  return { count: configurations.length, faults };
}

/** A value for each variable that has no default. */
function variablesOf(configuration: string): Record<string, string> {
  return Object.fromEntries(Array.from(configuration.matchAll(/\$\{(\w+)\}/g), ([, name]) => [name, 'example']));
}
