/** Finds the exported names that a page shows outside its snippets. A reader imports them too. */
import { blocksIn, proseIn } from '../manual/markdown.js';
import type { Documents } from './documents.js';
import type { ExportedName } from './release.js';

/** These entry points repeat names of the smaller ones. */
const LARGE = ['isthmus', 'isthmus/core'];

/** The words that a page writes as code: the start of each span, each function that a span calls, and its JavaScript blocks. */
export function wordsIn(page: string, text: string): Set<string> {
  const spans = Array.from(proseIn(text).matchAll(/`([^`\n]+)`/g), ([, span = '']) => span);
  const starts = spans.flatMap(
    (span) => /^(?:new |await |typeof )?([A-Za-z]\w*)(?:$|[(<[]|\.\w)/.exec(span)?.[1] ?? [],
  );
  const code = [...spans, ...blocksIn(page, text, 'js').map((block) => block.text)];
  return new Set([...starts, ...code.flatMap((one) => one.match(/(?<![\w.])[A-Za-z]\w*(?=\()/g) ?? [])]);
}

/** Returns the exports that a word stands for. A word names no entry point, so it counts in each that a reader would choose. */
export function meaningsIn(documents: Documents, names: readonly ExportedName[]): (word: string) => ExportedName[] {
  const imports = importsIn(documents);
  const isImported = ({ name, entryPoint }: ExportedName) => imports.has(`${name} of ${entryPoint}`);
  return (word) => {
    const all = names.filter(({ name }) => name === word);
    const present = all.filter(({ isDeprecated }) => !isDeprecated);
    const isSecondPath = (one: ExportedName) =>
      LARGE.includes(one.entryPoint) &&
      !isImported(one) &&
      present
        .filter((twin) => twin !== one && twin.declaration === one.declaration)
        .some((twin) => isImported(twin) || one.entryPoint === 'isthmus/core');
    return present.length === 0 ? all : present.filter((one) => !isSecondPath(one));
  };
}

/** Each import from the package, as `NAME of ENTRY_POINT`. */
function importsIn(documents: Documents): Set<string> {
  const statements = [...documents.values()].flatMap((text) => [
    ...text.matchAll(/\bimport (?:type )?\{([^{}]*)\} from '(isthmus[^']*)'/g),
  ]);
  return new Set(
    statements.flatMap(([, list = '', entryPoint]) =>
      list.split(',').map((item) => `${/^\s*(?:type )?(\w*)/.exec(item)?.[1]} of ${entryPoint}`),
    ),
  );
}
