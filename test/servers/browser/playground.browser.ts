/** Plays the tour of the playground in a real browser. If SCREENSHOTS names a folder, a picture is written there. */
import { execFileSync } from 'node:child_process';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { launchChromium } from './chromium.js';

const root = fileURLToPath(new URL('../../..', import.meta.url));
let browser: Browser;
beforeAll(async () => {
  execFileSync(process.execPath, ['--import', 'tsx', 'examples/playground/main.ts', '--build'], { cwd: root });
  browser = await launchChromium();
}, 60_000);
afterAll(() => browser?.close());

/** Opens the playground with a clock that stands still, and with the same random numbers in each run. */
async function opened(width: number): Promise<{ page: Page; errors: string[] }> {
  const page = await browser.newPage({ viewport: { width, height: 640 } });
  const errors: string[] = [];
  page.on('pageerror', ({ message }) => errors.push(message));
  await page.addInitScript('let seed = 1; Math.random = () => (seed = (seed * 48271) % 2147483647) / 2147483647;');
  await page.clock.install({ time: 0 });
  await page.goto(pathToFileURL(`${root}dist/playground.html`).href);
  await page.clock.pauseAt(60_000);
  await page.selectOption('#speed', 'fast');
  return { page, errors };
}

/** Advances the clock of the playground in steps of 100 ms until a condition is true. */
async function until(page: Page, what: string, isTrue: () => Promise<boolean | undefined>): Promise<void> {
  for (let steps = 0; steps < 600; steps++) {
    if (await isTrue()) return;
    await page.clock.fastForward(100);
  }
  throw new Error(`the playground did not reach this state within 60 s of its clock: ${what}`);
}

const segments = (page: Page, cluster: string) => page.getByLabel(cluster, { exact: true }).locator('.segment').count();
const rebatched = async (page: Page) => {
  const texts = await page.locator('section .soft').allTextContents();
  return texts.reduce((sum, text) => sum + Number(/(\d+) re-batched/.exec(text)?.[1]), 0);
};

it('the playground tour shows a split that reaches the other cluster, then a network partition, then a merge on both clusters', async () => {
  const { page, errors } = await opened(1180);
  const hasText = (selector: string, text: string) => async () => (await page.textContent(selector))?.includes(text);
  const haveSegments = (count: number) => async () =>
    (await segments(page, 'east')) === count && (await segments(page, 'west')) === count;
  await page.click('#tour');
  await until(page, 'both clusters have two segments', haveSegments(2));
  await page.click('#next');
  await until(page, 'batches are re-batched', async () => (await rebatched(page)) > 0);
  const { SCREENSHOTS } = process.env;
  if (SCREENSHOTS !== undefined) await page.screenshot({ path: `${SCREENSHOTS}/playground.png` });
  await until(page, 'the split reaches west', haveSegments(3));
  await until(page, 'the link is cut', hasText('#text', 'The link is cut'));
  await until(page, 'batches wait', hasText('section .soft', 'wait to be sent'));
  await until(page, 'the last step', hasText('#text', '7/7'));
  await until(page, 'the merge is done on both clusters', haveSegments(3));
  expect(await page.textContent('#state')).toBe('all layouts are equal');
  expect(errors).toEqual([]);
}, 180_000);

it('the playground fits four clusters on a screen of 390 px, and a manual split reaches all of them', async () => {
  const { page, errors } = await opened(390);
  await page.selectOption('#count', '4');
  await until(page, 'the fourth cluster is drawn', async () => (await segments(page, 'south')) === 2);
  await page.getByLabel('north', { exact: true }).getByText('Split').click();
  for (const cluster of ['east', 'west', 'north', 'south']) {
    await until(page, `the split reaches ${cluster}`, async () => (await segments(page, cluster)) === 3);
  }
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(390);
  expect(errors).toEqual([]);
}, 60_000);
