/**
 * A step of the build: makes editors list the deprecated names after all others. TypeScript does that only if the
 * declaration itself is deprecated, and ignores a tag in an export list. So this step moves those tags in the `.d.ts` files:
 *
 * - If no entry point offers the declaration under a present name, the declaration gets the tag.
 * - Otherwise the old name gets a deprecated declaration of its own, with the type of the present one.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { ROOT } from '../surface/records.js';
import { loadExports } from './exports.js';

const { all, shown } = loadExports((module) => join(ROOT, 'dist', `${module}.d.ts`));
const present = new Set(shown.map(({ symbol }) => symbol));
/** The text that replaces each of these statements. */
const edits = new Map<ts.Node, string>();
const redeclared = new Map<ts.ExportSpecifier, string>();

for (const { exported, symbol } of all) {
  const specifier = exported.declarations?.find(ts.isExportSpecifier);
  const tag = specifier && ts.getJSDocDeprecatedTag(specifier);
  if (specifier === undefined || tag === undefined) continue;
  const comment = `/** @deprecated ${ts.getTextOfJSDocComment(tag.comment)?.trim()} */`;
  if (present.has(symbol)) redeclared.set(specifier, declarationsOf(specifier, symbol, comment));
  else for (const node of symbol.declarations ?? []) addComment(node, comment);
}

for (const list of new Set([...redeclared.keys()].map(({ parent }) => parent))) {
  const { isTypeOnly, moduleSpecifier } = list.parent;
  const unchanged = (one: ts.Node) =>
    `export ${isTypeOnly ? 'type ' : ''}{${one.getFullText()} } from ${moduleSpecifier?.getText()};`;
  edits.set(list.parent, list.elements.map((one) => redeclared.get(one) ?? unchanged(one)).join('\n'));
}

const texts = new Map<string, string>();
for (const [node, by] of [...edits].sort(([a], [b]) => b.pos - a.pos)) {
  const file = node.getSourceFile();
  const text = texts.get(file.fileName) ?? file.text;
  texts.set(file.fileName, text.slice(0, node.getStart()) + by + text.slice(node.end));
}
for (const [file, text] of texts) writeFileSync(file, text);

function addComment(declaration: ts.Declaration, comment: string): void {
  const statement = ts.isVariableDeclaration(declaration) ? declaration.parent.parent : declaration;
  edits.set(statement, `${comment}\n${statement.getText()}`);
}

/** Declares the value and the type of a re-exported name, and exports them. */
function declarationsOf(specifier: ts.ExportSpecifier, symbol: ts.Symbol, comment: string): string {
  const from = specifier.parent.parent.moduleSpecifier?.getText();
  const [declaration] = symbol.declarations ?? [];
  if (from === undefined || declaration === undefined) throw new Error(`${specifier.getText()} is no re-export`);
  const name = specifier.name.text;
  const target = `import(${from}).${(specifier.propertyName ?? specifier.name).text}`;
  const lines: string[] = [];
  if (symbol.flags & ts.SymbolFlags.Value) {
    // A constant with a literal keeps it, because `typeof` would no longer widen it to `number` or `string`.
    const literal = ts.isVariableDeclaration(declaration) ? declaration.initializer?.getText() : undefined;
    lines.push(comment, `declare const ${name}${literal === undefined ? `: typeof ${target}` : ` = ${literal}`};`);
  }
  if (symbol.flags & ts.SymbolFlags.Type) {
    const parameters = ts.getEffectiveTypeParameterDeclarations(declaration as ts.DeclarationWithTypeParameters);
    const listOf = (texts: readonly string[]) => (texts.length === 0 ? '' : `<${texts.join(', ')}>`);
    const [declared, passed] = [parameters.map((one) => one.getText()), parameters.map((one) => one.name.text)];
    lines.push(comment, `type ${name}${listOf(declared)} = ${target}${listOf(passed)};`);
  }
  lines.push(`export ${ts.isTypeOnlyExportDeclaration(specifier) ? 'type ' : ''}{ ${name} };`);
  return lines.join('\n');
}
