/** A TypeDoc plugin that leaves out each name in an export list whose comment has `@hidden`. TypeDoc ignores such comments. */
import { Converter, TypeScript as ts } from 'typedoc';

const isHidden = (node) =>
  ts.isExportSpecifier(node) && ts.getJSDocTags(node).some(({ tagName }) => tagName.text === 'hidden');

export function load(app) {
  app.converter.on(Converter.EVENT_BEGIN, ({ programs }) => {
    for (const program of programs) {
      const checker = program.getTypeChecker();
      for (const file of program.getSourceFiles().filter((one) => !one.isDeclarationFile)) {
        const { exports = new Map() } = checker.getSymbolAtLocation(file) ?? {};
        for (const [name, { declarations }] of exports) if (declarations?.some(isHidden)) exports.delete(name);
      }
    }
  });
}
