/** Several real processes on the file of one ready store. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { bundle } from '../../support/bundle.js';
import { numbered, readAll, textOf } from '../ready-store/batches.js';
import { lifeOf } from '../ready-store/cluster.js';
import { newFile, storeIn } from './stage.js';

class Producer {
  confirmed = 0;
  readonly #child;

  constructor(
    script: string,
    file: string,
    readonly name: string,
  ) {
    this.#child = fork(script, [file, name], { execArgv: [] });
    this.#child.on('message', (count: number) => {
      this.confirmed = count;
    });
    onTestFinished(() => void this.#child.kill('SIGKILL'));
  }

  async untilMore(): Promise<void> {
    const goal = this.confirmed + 40;
    await expect.poll(() => this.confirmed).toBeGreaterThan(goal);
  }

  async kill(): Promise<void> {
    expect(this.#child.kill('SIGKILL'), `${this.name} has run until its kill`).toBe(true);
    await once(this.#child, 'close');
  }
}

it('processes on one file share one life, and kill -9 loses no confirmed append and splits none', async () => {
  const script = await bundle(new URL('producer.ts', import.meta.url));
  const file = newFile();
  const all = ['a', 'b', 'c'].map((name) => new Producer(script, file, name));
  const running = [...all];
  for (const name of ['d', 'e', 'f']) {
    await Promise.all(running.map((producer) => producer.untilMore()));
    await running.shift()?.kill();
    const next = new Producer(script, file, name);
    running.push(next);
    all.push(next);
  }
  await Promise.all(running.map((producer) => producer.untilMore()));
  await Promise.all(running.map((producer) => producer.kill()));

  const store = await storeIn(file);
  const stored = await readAll(store, 'orders');
  for (const { name, confirmed } of all) {
    const texts = stored.map(({ data }) => textOf(data)).filter((text) => text.startsWith(name));
    expect(texts).toEqual(numbered(name, texts.length));
    expect(texts.length).toBeGreaterThanOrEqual(confirmed);
    expect(texts.length % 2).toBe(0);
  }
  const lives = new Set(stored.map(({ life }) => life));
  expect(lives.size).toBe(1);
  // The file could have been replaced while no process had it open.
  expect(lives).not.toContain(await lifeOf(store));
});
