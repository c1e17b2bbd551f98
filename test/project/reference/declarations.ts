/** The reference of the status document, which comes from its types. */
import { join } from 'node:path';
import ts from 'typescript';
import { root } from '../manual.js';
import { code, table } from './markdown.js';

const STATUS = join(root, 'src/pulsar/cli/status/document.ts');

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

interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly description?: string;
  readonly [keyword: string]: unknown;
}

/** Later releases can add members and values. So objects stay open, and the known values of a text are only examples. */
function schemaOf(given: ts.Type): Schema {
  const type = checker.getNonNullableType(given);
  const [item] = checker.isArrayType(type) ? checker.getTypeArguments(type as ts.TypeReference) : [];
  if (item) return { type: 'array', items: schemaOf(item) };
  if (type.flags & ts.TypeFlags.BooleanLike) return { type: 'boolean' };
  if (type.flags & ts.TypeFlags.NumberLike) return { type: 'number' };
  if (type.flags & ts.TypeFlags.String) return { type: 'string' };
  const types = type.isUnion() ? type.types : [type];
  if (types.every((one) => one.isStringLiteral())) {
    // The codes of problems have a page of their own.
    return { type: 'string', ...(types.length <= 12 && { examples: types.map(({ value }) => value).sort() }) };
  }
  if (type.isUnion()) return { anyOf: types.map(schemaOf) };
  if (!(type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)))
    throw new Error(`the status has the type ${checker.typeToString(type)}, which JSON lacks`);
  const fields = type.getProperties().filter((field) => !field.getJsDocTags().some(({ name }) => name === 'internal'));
  const properties = fields.map((field) => {
    const description = textOf(field.getDocumentationComment(checker));
    return [field.name, { ...(description && { description }), ...schemaOf(checker.getTypeOfSymbol(field)) }];
  });
  const isPresent = (field: ts.Symbol) => {
    const own = checker.getTypeOfSymbol(field);
    return !own.isUnion() || own.types.every(({ flags }) => !(flags & ts.TypeFlags.Undefined));
  };
  return {
    type: 'object',
    required: fields.filter(isPresent).map(({ name }) => name),
    properties: Object.fromEntries(properties),
  };
}

export function statusSchema(): Schema {
  const document = exportsOf(STATUS).find(({ name }) => name === 'StatusDocument');
  if (document === undefined) throw new Error(`${STATUS} does not export StatusDocument`);
  const head = { $schema: 'https://json-schema.org/draft/2020-12/schema', title: 'The status document of isthmus' };
  return { ...head, ...schemaOf(checker.getDeclaredTypeOfSymbol(document)) };
}

export function statusParts(): Record<string, string> {
  const { properties = {}, required = [] } = statusSchema();
  const rows = Object.entries(properties).map(([name, { description = '' }]) => [
    code(required.includes(name) ? name : `${name}?`),
    description,
  ]);
  return { fields: table(['field', 'meaning'], rows) };
}
