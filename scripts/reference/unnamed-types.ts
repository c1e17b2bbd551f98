/** Finds the types in the signatures of an entry point that its users cannot import by name. */
import ts from 'typescript';
import { declared, type Exports, isUnpublished, typeNameIn, withTheirTypes } from './exports.js';

/** No published declaration has these, because a reader has to look up another signature to understand them. */
const FROM_SIGNATURES = /^(ReturnType|Parameters|Awaited)$/;
/** These make a new type, which needs a name before a signature can have it. */
const FROM_TYPES = /^(Pick|Omit|Partial|Required|Extract|Exclude)$/;

/**
 * Describes each such type. The entry point itself must export the parameters and results of its functions and methods. The type of
 * a field may come from another entry point.
 */
export function unnamedTypes({ checker, names }: Exports, entryPoint: string): string[] {
  const own = names.filter((one) => one.entryPoint === entryPoint).map(({ symbol }) => symbol);
  const published = new Set(names.map(({ symbol }) => symbol));
  const findings = new Set<string>();

  function faultOf(node: ts.Node, isInSignature: boolean): string | undefined {
    if (ts.isFunctionTypeNode(node) && !ts.isTypeAliasDeclaration(node.parent)) return 'a callback without a name';
    if (isInSignature && (ts.isTypeLiteralNode(node) || ts.isIndexedAccessTypeNode(node)))
      return 'a type without a name';
    const name = typeNameIn(node);
    if (name === undefined) return undefined;
    const text = name.getText();
    if (FROM_SIGNATURES.test(text) || (isInSignature && FROM_TYPES.test(text)))
      return `a type that is spelled with ${text}`;
    const found = checker.getSymbolAtLocation(name);
    const symbol = found && declared(checker, found);
    // The types of the language are not loaded, so they have no declarations.
    if (!symbol?.declarations?.length || symbol.flags & ts.SymbolFlags.TypeParameter) return undefined;
    if (isInSignature && !own.includes(symbol)) return `${text}, which the entry point does not export`;
    return published.has(symbol) ? undefined : `${text}, which no entry point exports`;
  }

  function visit(node: ts.Node, owner: ts.Symbol, isInSignature: boolean): void {
    if (isUnpublished(node)) return;
    const fault = faultOf(node, isInSignature);
    if (fault !== undefined) findings.add(`${owner.name} has ${fault}`);
    const isSignature = own.includes(owner) && ts.isFunctionLike(node) && !ts.isGetAccessor(node);
    ts.forEachChild(node, (child) => visit(child, owner, isInSignature || isSignature));
  }

  for (const symbol of withTheirTypes(checker, own))
    for (const declaration of symbol.declarations ?? []) visit(declaration, symbol, false);
  return [...findings];
}
