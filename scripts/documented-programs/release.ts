/** The last release, from the git history. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { loadExports } from '../reference/exports.js';
import { installRelease, LAST_RELEASE, VERSIONS } from '../releases.js';
import { type Documents, readDocuments } from './documents.js';
import { copyDocuments, link, linkPackages } from './project.js';

export interface ExportedName {
  readonly entryPoint: string;
  readonly name: string;
  /** The same object for all entry points that export one declaration. */
  readonly declaration: object;
  readonly isValue: boolean;
  readonly isDeprecated: boolean;
}

export interface Release {
  readonly version: string;
  /** The folder with its files and its build. */
  readonly home: string;
  readonly documents: Documents;
  readonly names: readonly ExportedName[];
  /** A copy of its unchanged documents, in a project that has installed the release itself. */
  readonly folder: string;
}

/** `project` is a folder that does not exist yet. */
export async function openLastRelease(project: string): Promise<Release> {
  const home = join(await installRelease(LAST_RELEASE), 'node_modules/isthmus');
  const documents = readDocuments(home);
  mkdirSync(project);
  link(home, project, 'isthmus');
  linkPackages(project);
  const folder = copyDocuments(project, documents, home);
  return { version: VERSIONS[LAST_RELEASE], home, documents, names: namesOf(home), folder };
}

function namesOf(home: string): ExportedName[] {
  const { checker, names } = loadExports((module) => join(home, 'src', `${module}.ts`), home);
  const isTypeOnly = (symbol: ts.Symbol | undefined): boolean =>
    symbol !== undefined &&
    (symbol.flags & ts.SymbolFlags.Alias) !== 0 &&
    (symbol.declarations?.some(ts.isTypeOnlyExportDeclaration) === true ||
      isTypeOnly(checker.getImmediateAliasedSymbol(symbol)));
  return names.map(({ entryPoint, name, exported, symbol }) => ({
    entryPoint,
    name,
    declaration: symbol,
    isValue: (symbol.flags & ts.SymbolFlags.Value) !== 0 && !isTypeOnly(exported),
    isDeprecated: [exported, symbol].some(({ declarations }) => declarations?.every(ts.getJSDocDeprecatedTag)),
  }));
}
