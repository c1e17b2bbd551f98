/** The example of the HTTPS sender: a real process over real HTTPS, with an outage and a kill. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { compare } from '../../../examples/https-sender/compare.js';
import { Life, MOST_DUPLICATES, runStory } from '../../../examples/https-sender/story.js';

it('the HTTPS sender loses no record and sends each key in order when its target server goes down and its process is killed', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-https-sender-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const { duplicates, ...rest } = await runStory({ records: 6_000, kills: 1, folder, print: () => undefined });
  expect(rest).toEqual({ lost: 0, strangers: 0, overtaken: 0 });
  expect(duplicates).toBeLessThanOrEqual(2 * MOST_DUPLICATES);
}, 120_000);

it('the HTTPS sender example fails if its program has ended before a kill', async () => {
  const life = new Life(['--version']);
  await life.ended;
  await expect(life.kill()).rejects.toThrow('the program ended before it was killed');
});

it('the function `compare` of the HTTPS sender example finds lost, unexpected, reordered and duplicate records', () => {
  const stored = (...texts: string[]) =>
    texts.map((text, offset) => ({
      key: Buffer.from('k'),
      payload: Buffer.from(text),
      isRaw: true,
      partition: 0,
      offset,
    }));
  const lines = ['1', '2', '3'];
  const good = { lost: 0, strangers: 0, overtaken: 0, duplicates: 0 };
  expect(compare(lines, stored('1', '2', '3'))).toEqual(good);
  expect(compare(lines, stored('1', '2', '1', '2', '3'))).toEqual({ ...good, duplicates: 2 });
  expect(compare(lines, stored('1', '3', '2', '3'))).toEqual({ ...good, overtaken: 1, duplicates: 1 });
  expect(compare(lines, stored('1', '3', '4'))).toEqual({ ...good, lost: 1, strangers: 1 });
});
