/** Checks that the programs of the last release's user docs work with the package that a project has installed. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { partOf } from './documents.js';
import { checkCommandLines, checkConfigurations } from './program.js';
import { copyDocuments } from './project.js';
import { checkMetrics, checkOptions, checkSettings } from './reference.js';
import type { Release } from './release.js';
import { runExamples, runSnippets } from './runs.js';
import type { Check, Trial } from './trial.js';
import { checkTypes } from './types.js';
import { type Break, faultsOfBreaks, upgraded } from './upgrade.js';

/** The cheapest come first. */
const CHECKS: Readonly<Record<string, Check>> = {
  'metrics of alerts and dashboards': checkMetrics,
  'commands with their options': checkOptions,
  settings: checkSettings,
  'compiled modules': checkTypes,
  configurations: checkConfigurations,
  'command lines': checkCommandLines,
  'runs of snippets': runSnippets,
  'runs of examples': runExamples,
};

/** Yields each fault as soon as it is found. `log` gets a line for each check. */
export async function* guard(
  project: string,
  release: Release,
  breaks: readonly Break[],
  log: (line: string) => void,
): AsyncGenerator<string> {
  const installed = join(project, 'node_modules/isthmus');
  const trialOf = (steps: readonly Break[], isChosen: (path: string) => boolean): Trial => {
    const documents = upgraded(release.documents, steps);
    const chosen = new Map([...documents].filter(([path]) => isChosen(path)));
    return { release, installed, documents, chosen, folder: copyDocuments(project, documents, release.home) };
  };

  const changelog = readFileSync(join(installed, 'CHANGELOG.md'), 'utf8');
  yield* faultsOfBreaks(breaks, release.documents, changelog, release.version);

  for (const one of breaks) {
    const parts = one.edits.flatMap(({ files }) => files.map(partOf));
    const others = breaks.filter((other) => other !== one);
    if (await passes(trialOf(others, (path) => parts.includes(partOf(path)))))
      yield `the step "${one.step}" is not needed: the programs that it changes work without it`;
  }
  log(`upgrade steps: ${breaks.length}`);

  const whole = trialOf(breaks, () => true);
  for (const [name, check] of Object.entries(CHECKS)) {
    const { count, faults } = await check(whole);
    log(`${name}: ${count}`);
    if (count === 0) yield `the docs of ${release.version} have no ${name}: has their form changed?`;
    yield* faults;
  }
}

async function passes(trial: Trial): Promise<boolean> {
  for (const check of Object.values(CHECKS)) {
    if ((await check(trial)).faults.length > 0) return false;
  }
  return true;
}
