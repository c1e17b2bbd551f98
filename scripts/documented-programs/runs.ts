/** Runs the snippets and examples that need no server on today's package, and checks what they print. */
import { join } from 'node:path';
import { OUTSIDE, snippetsIn } from '../manual/snippets.js';
import { ROOT } from '../package/entry-points.js';
import { type Documents, exampleFilesOf, packagesOf, pagesOf } from './documents.js';
import { runNode, textOf, write } from './project.js';
import type { Outcome, Trial } from './trial.js';

const TSX = ['--import', import.meta.resolve('tsx')];
const VITEST = join(ROOT, 'node_modules/vitest/vitest.mjs');

/** An example that imports another package is the client of a server, or needs a package that must be compiled. */
const WITHOUT_SERVER = /^(node:|isthmus(\/|$)|(fast-check|lmdb|vitest)$)/;

export async function runSnippets({ chosen, folder }: Trial): Promise<Outcome> {
  const snippets = pagesOf(chosen)
    .flatMap(([page, text]) => snippetsIn(page, text))
    .filter(({ isCompileOnly }) => !isCompileOnly);
  const faults: string[] = [];
  for (const { place, name, text, output } of snippets) {
    if (OUTSIDE.test(text)) throw new Error(`${place} may call a server, but is not marked as "compile only"`);
    const ending = await runNode(folder, [...TSX, write(folder, `${name}.ts`, text)]);
    if (ending.code !== 0 || ending.stderr !== '') faults.push(`${place}: the snippet ${textOf(ending)}`);
    else if (output !== undefined && ending.stdout !== output)
      faults.push(`${place}: the snippet prints\n${ending.stdout}but its page shows\n${output}`);
  }
  return { count: snippets.length, faults };
}

/** A program must print what it prints on its own release. A test must pass. */
export async function runExamples({ release, documents, chosen, folder }: Trial): Promise<Outcome> {
  const examples = runnableExamples(documents).filter((path) => chosen.has(path));
  const faults: string[] = [];
  for (const path of examples) {
    const ending = await runNode(folder, argumentsOf(folder, path, documents));
    if (ending.code !== 0) faults.push(`${path} ${textOf(ending)}`);
    if (ending.code !== 0 || isTest(path)) continue;
    const before = await runNode(release.folder, argumentsOf(release.folder, path, release.documents));
    if (before.code !== 0) throw new Error(`on ${release.version} itself, ${path} ${textOf(before)}`);
    if (ending.stdout !== before.stdout)
      faults.push(`${path} prints\n${ending.stdout}but on ${release.version}, it prints\n${before.stdout}`);
  }
  return { count: examples.length, faults };
}

/** The tests, and the files that a page starts without arguments, unless they need a server. */
function runnableExamples(documents: Documents): string[] {
  const started = pagesOf(documents).flatMap(([, text]) =>
    Array.from(text.matchAll(/\bnpx tsx (?:examples\/)?(\S+\.ts)(?=`| *#|$)/gm), ([, path]) => `examples/${path}`),
  );
  return exampleFilesOf(documents)
    .filter((path) => isTest(path) || started.includes(path))
    .filter((path) => packagesOf(path, documents).every((name) => WITHOUT_SERVER.test(name)));
}

const isTest = (path: string) => path.endsWith('.test.ts');

function argumentsOf(folder: string, path: string, documents: Documents): string[] {
  // The default of 5 s would make the result depend on the load of the machine.
  if (packagesOf(path, documents).includes('vitest'))
    return [VITEST, 'run', '--root', folder, '--testTimeout=120000', join(folder, path)];
  return [...TSX, join(folder, path)];
}
