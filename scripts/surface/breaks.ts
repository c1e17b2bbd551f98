/** Loads the records of releases and today's sources into one compiler, and compares them. */
import { join } from 'node:path';
import ts from 'typescript';
import { Comparison } from './compare.js';
import { ROOT } from './records.js';

const OPTIONS: ts.CompilerOptions = {
  strict: true,
  target: ts.ScriptTarget.ES2022,
  lib: ['lib.es2023.d.ts'],
  module: ts.ModuleKind.NodeNext,
  types: ['node'],
  noEmit: true,
};

/**
 * Returns what is gone or narrower, for each release. `releases` has the declarations of each entry point of each release, and
 * `today` the source file of each entry point.
 */
export function breaksOf<Release extends string>(
  releases: ReadonlyMap<Release, ReadonlyMap<string, string>>,
  today: ReadonlyMap<string, string>,
): ReadonlyMap<Release, readonly string[]> {
  const fileOf = (release: string, entryPoint: string) =>
    join(ROOT, 'api', release, `${entryPoint}.d.ts`).replaceAll('\\', '/');
  const texts = new Map<string, string>();
  for (const [release, records] of releases) {
    // Without `export {}`, a declaration file exports all of its declarations.
    for (const [entryPoint, text] of records) texts.set(fileOf(release, entryPoint), `${text}\nexport {};`);
  }
  const host = ts.createCompilerHost(OPTIONS, true);
  host.readFile = (file) => texts.get(file) ?? ts.sys.readFile(file);
  const program = ts.createProgram([...texts.keys(), ...today.values()], OPTIONS, host);
  const checker = program.getTypeChecker();
  const compare = (release: Release, entryPoint: string) => {
    const record = program.getSourceFile(fileOf(release, entryPoint));
    if (record === undefined) throw new Error(`the record of ${entryPoint} in ${release} was not loaded`);
    const comparison = new Comparison(checker, record);
    comparison.exports(entryPoint, program.getSourceFile(today.get(entryPoint) ?? ''));
    return [...comparison.findings];
  };
  return new Map(
    Array.from(releases, ([release, records]) => {
      const findings = [...records.keys()].flatMap((entryPoint) => compare(release, entryPoint));
      return [release, [...new Set(findings)].sort()];
    }),
  );
}
