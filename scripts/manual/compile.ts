/** Checks the types of snippets and examples. */
import { join } from 'node:path';
import ts from 'typescript';

/** Loads files with the options of the tsconfig.json in `home`. Unused names are allowed, because a snippet may only show a result. */
export function programIn(home: string, files: readonly string[]): ts.Program {
  const { config } = ts.readConfigFile(join(home, 'tsconfig.json'), ts.sys.readFile);
  const { options } = ts.parseJsonConfigFileContent({ ...config, include: [], files }, ts.sys, home);
  const host = ts.createCompilerHost(options);
  host.getCurrentDirectory = () => home;
  return ts.createProgram(files, { ...options, noUnusedLocals: false, noUnusedParameters: false }, host);
}

export interface TypeFault {
  /** The first line has the number 1. */
  readonly line: number;
  readonly text: string;
}

export function typeFaultsOf(program: ts.Program, path: string): TypeFault[] {
  const file = program.getSourceFile(path);
  if (file === undefined) throw new Error(`the compiler has not loaded ${path}`);
  return [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)].map(
    ({ start = 0, messageText }) => ({
      line: file.getLineAndCharacterOfPosition(start).line + 1,
      text: ts.flattenDiagnosticMessageText(messageText, '\n'),
    }),
  );
}
