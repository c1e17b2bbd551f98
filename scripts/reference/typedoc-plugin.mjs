/**
 * A TypeDoc plugin that makes the reference readable. It names each module as programs import it, and sorts the names
 * into the categories of categories.mjs.
 */
import { tsImport } from 'tsx/esm/api';
import { Comment, CommentTag, Converter, ReflectionKind } from 'typedoc';
import { categoryOf, MAIN, ORDER } from './categories.mjs';

const { entryPointsOf, ROOT } = await tsImport('../package/entry-points.ts', import.meta.url);
const ENTRY_POINTS = entryPointsOf(ROOT);

export function load(app) {
  app.converter.on(Converter.EVENT_BEGIN, () => app.options.setValue('categoryOrder', ORDER));
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, (context) => {
    const { project } = context;
    for (const module of project.getChildrenByKind(ReflectionKind.Module)) categorise(module, context);
  });
  // The low priority runs this after TypeDoc has sorted each category by kind and name.
  app.converter.on(Converter.EVENT_RESOLVE_END, ({ project }) => project.children.forEach(orderMainNames), -1_000);
}

function categorise(module, context) {
  module.name = entryPointOf(context.getSymbolFromReflection(module));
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

/** TypeDoc names a module by its path in `src`, and programs import it under another name. */
function entryPointOf({ declarations: [file] }) {
  return ENTRY_POINTS.find(({ source }) => file.fileName.endsWith(`/src/${source}.ts`)).name;
}

function orderMainNames({ name, categories }) {
  const main = MAIN[name] ?? [];
  categories
    ?.find(({ title }) => title === ORDER[0])
    ?.children.sort((a, b) => main.indexOf(a.name) - main.indexOf(b.name));
}
