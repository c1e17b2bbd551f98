/** The user docs of the last release: its pages, its packaged examples and its files for deployments. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';
import ts from 'typescript';

/** The text of each file, by its path in the release. */
export type Documents = ReadonlyMap<string, string>;

const NOT_FOR_USERS = /^docs\/(internals\/|api\/|reference\/deprecated\.md$)/;

/** `home` has the files of a release. */
export function readDocuments(home: string): Documents {
  const { files }: { files: readonly string[] } = JSON.parse(readFileSync(join(home, 'package.json'), 'utf8'));
  const filesIn = (path: string): string[] =>
    statSync(join(home, path)).isDirectory()
      ? readdirSync(join(home, path)).flatMap((name) => filesIn(posix.join(path, name)))
      : [path];
  const examples = files.filter((path) => path.startsWith('examples/'));
  const paths = ['README.md', 'docs', 'deploy', ...examples].flatMap(filesIn);
  return new Map(
    paths.filter((path) => !NOT_FOR_USERS.test(path)).map((path) => [path, readFileSync(join(home, path), 'utf8')]),
  );
}

export function pagesOf(documents: Documents): [path: string, text: string][] {
  return [...documents].filter(([path]) => path.endsWith('.md'));
}

export function exampleFilesOf(documents: Documents): string[] {
  return [...documents.keys()].filter((path) => path.startsWith('examples/') && path.endsWith('.ts'));
}

/** The files of an example import each other, so its folder is checked as a whole. Each other file stands alone. */
export function partOf(path: string): string {
  return path.startsWith('examples/') ? path.split('/').slice(0, 2).join('/') : path;
}

/** The packages that a file imports, directly or through other files. */
export function packagesOf(first: string, documents: Documents): string[] {
  const files = new Set([first]);
  const packages: string[] = [];
  for (const path of files) {
    for (const { fileName } of ts.preProcessFile(documents.get(path) ?? '').importedFiles) {
      if (fileName.startsWith('.')) files.add(posix.join(posix.dirname(path), fileName.replace(/\.js$/, '.ts')));
      else packages.push(fileName);
    }
  }
  return packages;
}
