import { join } from 'node:path';
import ts from 'typescript';
import { root } from './manual.js';

/** Loads files with the project's compiler options. Unused names are allowed, because a snippet may only show a result. */
export function programOf(files: readonly string[]): ts.Program {
  const { config } = ts.readConfigFile(join(root, 'tsconfig.json'), ts.sys.readFile);
  const { options } = ts.parseJsonConfigFileContent({ ...config, include: [], files }, ts.sys, root);
  return ts.createProgram(files, { ...options, noUnusedLocals: false, noUnusedParameters: false });
}
