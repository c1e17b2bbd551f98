/** Tests, like readers, import the package by its entry points. These aliases for Vite lead to the sources. */
import { join } from 'node:path';
import { entryPointsOf, ROOT } from '../../scripts/package/entry-points.js';

export const ENTRY_ALIASES = entryPointsOf(ROOT).map(({ name, source }) => ({
  find: new RegExp(`^${name}$`),
  replacement: join(ROOT, 'src', `${source}.ts`),
}));
