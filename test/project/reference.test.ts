/** Keeps docs/reference and the shown examples equal to the code. `UPDATE_DOCS=1 npx vitest run project/reference` rewrites them. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { PAGES, read, root } from './manual.js';
import { statusParts, statusSchema } from './reference/declarations.js';
import { fill } from './reference/markdown.js';
import { errorParts, problemParts, reasonParts } from './reference/problems.js';
import { commandParts, metricParts, settingParts } from './reference/program.js';

const REFERENCE: Record<string, () => Record<string, string>> = {
  'docs/reference/settings.md': settingParts,
  'docs/reference/commands.md': commandParts,
  'docs/reference/problems.md': problemParts,
  'docs/reference/reasons.md': reasonParts,
  'docs/reference/metrics.md': metricParts,
  'docs/reference/status.md': statusParts,
  'docs/reference/errors.md': errorParts,
};

/** These pages take their sentences from comments. Only their names are compared, so that an edited comment fails no test. */
const FROM_COMMENTS = /reference\/(problems|reasons|status|errors)/;

/** The headings, the severities, and the names in the first column of each table. */
function namesOf(page: string): string[] {
  const parts = page.match(/^#.*|^- \*\*\w+|^\|[^|]*/gm) ?? [];
  return parts.flatMap((part) => (part.startsWith('|') ? (part.match(/`.+?`/g) ?? []) : part)).sort();
}

it.each(Object.entries(REFERENCE))('%s says what the code says', (page, partsOf) => {
  const current = fill(read(page), partsOf());
  if (process.env.UPDATE_DOCS) writeFileSync(join(root, page), current);
  const compared = (text: string) => (FROM_COMMENTS.test(page) ? namesOf(text) : text);
  expect(compared(read(page)), 'run: UPDATE_DOCS=1 npx vitest run project/reference').toEqual(compared(current));
});

it('the schema of the status document has the fields of its types', () => {
  const file = 'docs/reference/status.schema.json';
  const current = `${JSON.stringify(statusSchema(), undefined, 2)}\n`;
  if (process.env.UPDATE_DOCS) writeFileSync(join(root, file), current);
  const fieldsOf = (text: string): unknown =>
    JSON.parse(text, (key, value) => (key === 'description' ? undefined : value));
  expect(fieldsOf(read(file)), 'run: UPDATE_DOCS=1 npx vitest run project/reference').toEqual(fieldsOf(current));
});

const SHOWN_FILE = /(<!-- file: (\S+) -->\n\n```\w+\n).*?(?=^```$)/gms;

it.each(PAGES.filter((page) => read(page).includes('\n<!-- file: ')))(
  '%s shows the current code of its examples',
  (page) => {
    const current = read(page).replace(SHOWN_FILE, (_, head: string, file: string) => head + read(file));
    if (process.env.UPDATE_DOCS) writeFileSync(join(root, page), current);
    const withoutComments = (text: string) => text.replace(/\s*(?:\/\*\*.*?\*\/|\/\/ [^\n]*)/gs, '');
    expect(withoutComments(read(page)), 'run: UPDATE_DOCS=1 npx vitest run project/reference').toBe(
      withoutComments(current),
    );
  },
);
