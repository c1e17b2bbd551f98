/** Writes the generated tables into docs/topic-creation-table.md. A test fails if the page is outdated. */
import { readFileSync, writeFileSync } from 'node:fs';
import { creationMarkdown } from './topic-creation-markdown.js';

const path = new URL('../docs/topic-creation-table.md', import.meta.url);
const page = readFileSync(path, 'utf8').replace(/(?<=: begin -->\n\n).*(?=\n\n<!-- generated)/s, () =>
  creationMarkdown(),
);
writeFileSync(path, page);
