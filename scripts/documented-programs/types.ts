/** Compiles the snippets, the examples and an import of each shown name against the declarations of today's package. */
import { join } from 'node:path';
import { programIn, type TypeFault, typeFaultsOf } from '../manual/compile.js';
import { snippetsIn } from '../manual/snippets.js';
import { exampleFilesOf, packagesOf, pagesOf } from './documents.js';
import { meaningsIn, wordsIn } from './names.js';
import { write } from './project.js';
import type { Outcome, Trial } from './trial.js';

interface Module {
  readonly path: string;
  /** Says where a line of the module is in the documents. */
  readonly placeOf: (line: number) => string;
}

export function checkTypes(trial: Trial): Outcome {
  const modules = [...nameModules(trial), ...snippetModules(trial), ...exampleModules(trial)];
  if (modules.length === 0) return { count: 0, faults: [] };
  const program = programIn(
    trial.folder,
    modules.map(({ path }) => path),
  );
  const faults = modules.flatMap(({ path, placeOf }) =>
    typeFaultsOf(program, path)
      .filter((fault) => !isAbsentPackage(fault))
      .map(({ line, text }) => `${placeOf(line)}: ${text}`),
  );
  return { count: modules.length, faults };
}

/** Some recipes import a library that this repository does not install. Its names get the type `any`, and the rest is checked. */
function isAbsentPackage({ text }: TypeFault): boolean {
  return /^Cannot find module '(?!isthmus[/'])/.test(text);
}

function snippetModules({ chosen, folder }: Trial): Module[] {
  return pagesOf(chosen)
    .flatMap(([page, text]) => snippetsIn(page, text))
    .map(({ place, name, text }) => ({
      path: write(folder, `${name}.ts`, text),
      placeOf: (line) => `${place}, line ${line} of the snippet`,
    }));
}

function exampleModules({ documents, chosen, folder }: Trial): Module[] {
  return exampleFilesOf(chosen)
    .filter((path) => packagesOf(path, documents).some((name) => name.split('/')[0] === 'isthmus'))
    .map((path) => ({ path: join(folder, path), placeOf: (line) => `${path}:${line}` }));
}

/** One module for each page, which takes the page's names from the package. A value that has become a type fails it too. */
function nameModules({ release, chosen, folder }: Trial): Module[] {
  const meaningsOf = meaningsIn(release.documents, release.names);
  return pagesOf(chosen).flatMap(([page, text]) => {
    const lines = [...wordsIn(page, text)]
      .flatMap(meaningsOf)
      .map(
        ({ name, entryPoint, isValue }, i) =>
          `export ${isValue ? '' : 'type '}{ ${name} as name${i} } from '${entryPoint}';`,
      );
    if (lines.length === 0) return [];
    return { path: write(folder, `${page}.names.ts`, lines.join('\n')), placeOf: () => `${page}, in its text` };
  });
}
