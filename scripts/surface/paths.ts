/** Lists the paths in a JSON document, such as `topics[].directions[].lagMs`. */
import ts from 'typescript';

export function pathsOfValue(value: unknown, path = ''): readonly string[] {
  if (Array.isArray(value)) return value.flatMap((one) => pathsOfValue(one, `${path}[]`));
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, one]) => {
    const place = path === '' ? key : `${path}.${key}`;
    return [place, ...pathsOfValue(one, place)];
  });
}

/** All paths that a value of an exported type can have. */
export function pathsOfType(program: ts.Program, file: string, name: string): readonly string[] {
  const checker = program.getTypeChecker();
  const declarations = program.getSourceFile(file)?.statements.filter(ts.isInterfaceDeclaration) ?? [];
  const declaration = declarations.find((one) => one.name.text === name);
  if (declaration === undefined) throw new Error(`${file} has no interface ${name}`);
  const walk = (type: ts.Type, path: string): readonly string[] => {
    if (type.isUnion()) return type.types.flatMap((one) => walk(one, path));
    if (checker.isArrayType(type))
      return checker.getTypeArguments(type as ts.TypeReference).flatMap((one) => walk(one, `${path}[]`));
    if (!(type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection))) return [];
    return type.getProperties().flatMap((member) => {
      const place = path === '' ? member.name : `${path}.${member.name}`;
      return [place, ...walk(checker.getTypeOfSymbol(member), place)];
    });
  };
  return [...new Set(walk(checker.getTypeAtLocation(declaration), ''))];
}
