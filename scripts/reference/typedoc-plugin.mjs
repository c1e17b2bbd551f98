/**
 * A TypeDoc plugin that makes the reference readable. It names each module as programs import it, leaves out all that is
 * deprecated, and sorts the rest into the categories of categories.mjs.
 */
import { Comment, CommentTag, Converter, ReflectionKind, TypeScript as ts } from 'typedoc';
import { categoryOf, MAIN, ORDER } from './categories.mjs';

const isDeprecated = ({ declarations }) => declarations?.every(ts.getJSDocDeprecatedTag) === true;

export function load(app) {
  app.converter.on(Converter.EVENT_BEGIN, ({ programs }) => {
    app.options.setValue('categoryOrder', ORDER);
    for (const program of programs) removeDeprecatedExports(program);
  });
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, (context) => {
    const { project } = context;
    for (const reflection of Object.values(project.reflections)) {
      if (reflection.isDeprecated()) project.removeReflection(reflection);
    }
    for (const module of project.getChildrenByKind(ReflectionKind.Module)) categorise(module, context);
  });
  // The low priority runs this after TypeDoc has sorted each category by kind and name.
  app.converter.on(Converter.EVENT_RESOLVE_END, ({ project }) => project.children.forEach(orderMainNames), -1_000);
}

/** TypeDoc ignores the comments in an export list, so the names must be gone before it reads them. */
function removeDeprecatedExports(program) {
  const checker = program.getTypeChecker();
  for (const file of program.getSourceFiles().filter((one) => !one.isDeclarationFile)) {
    const { exports = new Map() } = checker.getSymbolAtLocation(file) ?? {};
    for (const [name, symbol] of exports) {
      if (symbol.flags & ts.SymbolFlags.Alias && isDeprecated(symbol)) exports.delete(name);
    }
  }
}

function categorise(module, context) {
  module.name = entryPointOf(module.name);
  const children = module.children ?? [];
  for (const name of MAIN[module.name] ?? []) {
    if (!children.some((child) => child.name === name)) context.logger.error(`${module.name} has no main name ${name}`);
  }
  for (const child of children) {
    const target = child.isReference() ? child.getTargetReflectionDeep() : child;
    const file = context.getSymbolFromReflection(target).declarations[0].getSourceFile().fileName;
    const text = categoryOf(module.name, child.name, file.slice(file.lastIndexOf('/src/') + '/src/'.length));
    child.comment ??= new Comment();
    child.comment.blockTags.push(new CommentTag('@category', [{ kind: 'text', text }]));
  }
}

/** TypeDoc names a module by its folder in `src`, and programs import some under another path. */
function entryPointOf(folder) {
  if (folder === 'index') return 'isthmus';
  if (folder === 'pulsar/adapter') return 'isthmus/adapters/pulsar';
  return `isthmus/${folder.replace(/^modules\//, '')}`;
}

function orderMainNames({ name, categories }) {
  const main = MAIN[name] ?? [];
  categories
    ?.find(({ title }) => title === ORDER[0])
    ?.children.sort((a, b) => main.indexOf(a.name) - main.indexOf(b.name));
}
