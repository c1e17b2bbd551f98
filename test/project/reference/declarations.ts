/** The reference of the status document, which comes from its types. */
import { join } from 'node:path';
import ts from 'typescript';
import { root } from '../manual.js';
import { code, table } from './markdown.js';

const STATUS = join(root, 'src/cli/status/document.ts');

/** Loads only `src`. The types of Node and of packages would take most of the time, and are not needed. */
function load(): ts.Program {
  const options = { strict: true, types: [], lib: ['lib.es5.d.ts'] };
  const host = ts.createCompilerHost(options);
  host.resolveModuleNameLiterals = (names, from) =>
    names.map(({ text }) => ({
      resolvedModule: text.startsWith('.')
        ? { resolvedFileName: join(from, '..', text.replace(/js$/, 'ts')), extension: ts.Extension.Ts }
        : undefined,
    }));
  return ts.createProgram([STATUS], options, host);
}

const program = load();
const checker = program.getTypeChecker();

function exportsOf(file: string): ts.Symbol[] {
  const source = program.getSourceFile(file);
  const module = source && checker.getSymbolAtLocation(source);
  if (module === undefined) throw new Error(`${file} is not a module`);
  return checker.getExportsOfModule(module);
}

const textOf = (parts: ts.SymbolDisplayPart[] | undefined) => ts.displayPartsToString(parts).replace(/\s+/g, ' ');

const nameOf = (field: ts.Symbol) => (field.flags & ts.SymbolFlags.Optional ? `${field.name}?` : field.name);

export function statusParts(): Record<string, string> {
  const sections: string[] = [];
  const paths = new Map<ts.Type, string>();
  const queue: { readonly path: string; readonly types: readonly ts.Type[] }[] = [];

  /** The type in words. An object gets a section under the first path that leads to it. */
  function describe(given: ts.Type, path: string): string {
    const type = checker.getNonNullableType(given);
    const [item] = checker.isArrayType(type) ? checker.getTypeArguments(type as ts.TypeReference) : [];
    if (item) return `list of ${describe(item, `${path}[]`)}`;
    const types = type.isUnion() ? type.types : [type];
    if (type.flags & ts.TypeFlags.Boolean) return 'boolean';
    if (types.every((one) => one.isStringLiteral())) {
      const values = types.map(({ value }) => code(value)).sort();
      return values.length > 12 ? 'string' : values.join(', ');
    }
    if (!types.every(({ flags }) => flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection))) {
      return checker.typeToString(type);
    }
    if (
      type.symbol?.declarations?.some(
        (one) => ts.isMappedTypeNode(one) && one.type?.kind === ts.SyntaxKind.NumberKeyword,
      )
    ) {
      return `a number for each of ${type
        .getProperties()
        .map(({ name }) => code(name))
        .sort()
        .join(', ')}`;
    }
    if (!paths.has(type)) {
      paths.set(type, path);
      queue.push({ path, types });
    }
    return `[object](#${paths.get(type)?.toLowerCase().replace(/\W/g, '')})`;
  }

  const document = exportsOf(STATUS).find(({ name }) => name === 'StatusDocument');
  if (document === undefined) throw new Error(`${STATUS} does not export StatusDocument`);
  queue.push({ path: '', types: [checker.getDeclaredTypeOfSymbol(document)] });
  for (const { path, types } of queue) {
    const rows = types
      .flatMap((type) => type.getProperties())
      .map((field) => [
        code(nameOf(field)),
        describe(checker.getTypeOfSymbol(field), path ? `${path}.${field.name}` : field.name),
        textOf(field.getDocumentationComment(checker)),
      ]);
    sections.push(`## ${path ? code(path) : 'Top level'}\n\n${table(['field', 'type', 'meaning'], rows)}`);
  }
  return { fields: sections.join('\n\n') };
}
