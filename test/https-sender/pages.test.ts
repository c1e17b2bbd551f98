/** Keeps the sender's pages complete. */
import { readFileSync } from 'node:fs';
import { CHECK_STATUS, SENDER_STATES } from 'isthmus/https-sender';
import { expect, it } from 'vitest';

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

it('every state of the sender and every class of a failed check has a row in its pages', () => {
  const pages = read('docs/https-sender.md') + read('docs/https-sender-brokers.md');
  const names = [...SENDER_STATES, ...Object.keys(CHECK_STATUS)];
  expect(names.filter((name) => !pages.includes(`\n| \`${name}\``))).toEqual([]);
});

it('the page about copying a topic shows the example that runs on a real broker', () => {
  const example = read('examples/https-sender/copy-topic.ts');
  expect(read('docs/https-sender-topics.md')).toContain(example.slice(example.indexOf('import ')));
});
