/** Runs tests with one change in the sources. All runs share one Vitest, so only the changed file is compiled again. */
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Plugin } from 'vite';
import { createVitest } from 'vitest/node';
import config from '../../vitest.config.js';
import type { SourceChange, TestedMutant } from './mutants.js';

const root = fileURLToPath(new URL('../..', import.meta.url));
const sourceOf = ({ file }: SourceChange) => join(root, 'src', file);

type Selection = Pick<TestedMutant, 'test' | 'title'>;

interface TestResult extends Required<Selection> {
  /** The first line of the failure; undefined if the test has passed. */
  readonly error: string | undefined;
}

export function isTestOf({ test, title = '' }: Selection, result: TestResult): boolean {
  return result.test === test && result.title.includes(title);
}

export async function startTestRunner() {
  let injected: SourceChange | undefined;
  const plugin: Plugin = {
    name: 'mutant',
    enforce: 'pre',
    transform: (code, id) =>
      injected && id === sourceOf(injected) ? code.replace(injected.from, injected.to) : undefined,
  };
  const options = {
    root,
    watch: false,
    // The projects of the configuration would not get the plugin.
    config: false as const,
    // The cache knows a file by its text on the disk, so it would return the source without the change.
    fsModuleCache: false,
    setupFiles: ['test/support/fixed-seed.ts'],
    testTimeout: 120_000,
    // The files of one run share a process. Each run gets a new one.
    isolate: false,
    maxWorkers: 1,
    execArgv: ['--min-semi-space-size=64', '--single-threaded-gc', '--no-turbo-inlining'],
    reporters: [{}],
  };
  const vitest = await createVitest('test', options, { plugins: [plugin], resolve: config.resolve ?? {} });
  await vitest.standalone();
  const project = vitest.getRootProject();

  /** Returns the tests that have run. With a change, the run ends at the first failure. */
  async function run(selections: readonly Selection[], change?: SourceChange): Promise<readonly TestResult[]> {
    for (const one of [injected, change]) if (one !== undefined) vitest.invalidateFile(sourceOf(one));
    injected = change;
    project.config.bail = change === undefined ? 0 : 1;
    const specifications = Array.from(new Set(selections.map(({ test }) => test)), (file) => {
      const titles = selections.flatMap(({ test, title = '' }) => (test === file ? title.replace(/\W/g, '\\$&') : []));
      return project.createSpecification(join(root, 'test', file), { testNamePattern: new RegExp(titles.join('|')) });
    });
    if (specifications.length > 0) await vitest.runTestSpecifications(specifications);
    return specifications.flatMap(({ moduleId, testModule }) =>
      [...(testModule?.children.allTests() ?? [])].flatMap((one) => {
        const { state, errors } = one.result();
        if (state !== 'passed' && state !== 'failed') return [];
        const error = state === 'failed' ? String(errors[0]?.message).split('\n')[0] : undefined;
        return { test: relative(join(root, 'test'), moduleId), title: one.name, error };
      }),
    );
  }

  return { run, close: () => vitest.close() };
}
