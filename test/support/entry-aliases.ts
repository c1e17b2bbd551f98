/** Tests, like readers, import the package by its entry points. These aliases for Vite lead to the sources. */
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const src = fileURLToPath(new URL('../../src', import.meta.url));
const modules = readdirSync(`${src}/modules`).join('|');

export const ENTRY_ALIASES = [
  { find: new RegExp(`^isthmus/(${modules})$`), replacement: `${src}/modules/$1/index.ts` },
  { find: /^isthmus\/adapters\/pulsar$/, replacement: `${src}/pulsar/adapter/index.ts` },
  { find: /^isthmus(\/.+)?$/, replacement: `${src}$1/index.ts` },
];
