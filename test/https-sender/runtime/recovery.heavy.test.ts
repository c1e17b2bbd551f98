/** `createHttpsSender` recovers by itself from a full disk, a failed start, and another process in its folder. */

import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { describe, expect, it, onTestFinished } from 'vitest';
import { eventually } from '../wait.js';
import { hasContainers, otherProcess } from './other-process.js';
import { program } from './program.js';

const isWindows = process.platform === 'win32';

describe.skipIf(isWindows)('a full disk', () => {
  const FULL = expect.stringMatching(/the disk of the folder .* is full/);

  it('a backlog that fills the disk drains after each outage, also after a kill, and then `send` works', async () => {
    const { target, folder, stored } = await program();
    let app = await otherProcess(target, folder, { diskKiB: 2_048 });
    const accepted = ['first'];
    await app.send('first');
    await app.flush();
    for (const isKilled of [false, true, false]) {
      // Without responses, the sender has no backoff to wait for after the outage.
      let endOutage = () => {};
      const outage = new Promise<void>((resolve) => (endOutage = resolve));
      target.respond = (_, handle) => outage.then(handle);
      const before = accepted.length;
      // Ever smaller records use up the last room.
      for (const bytes of [100_000, 5_000, 500]) {
        for (;;) {
          const payload = `${accepted.length}`.padEnd(bytes, 'x');
          const { error, status } = await app.send(payload);
          if (error !== undefined) {
            expect([error, status]).toMatchObject([FULL, { state: 'unavailable', reason: FULL }]);
            break;
          }
          accepted.push(payload);
        }
      }
      expect(accepted.slice(before).join('').length).toBeGreaterThan(1_000_000);
      if (isKilled) {
        await app.kill();
        app = await otherProcess(target, folder, { diskKiB: 2_048 });
      }
      endOutage();
      expect(await app.flush()).toEqual({ status: { state: 'running', unsent: 0 } });
    }
    expect(new Set(stored())).toEqual(new Set(accepted));
  });

  it('without room for a new folder, `send` rejects, and the process keeps running', async () => {
    const { target, folder } = await program();
    const app = await otherProcess(target, folder, { diskKiB: 4 });
    const reason = expect.stringContaining('its disk');
    expect(await app.send('1')).toEqual({ error: reason, status: { state: 'unavailable', reason } });
  });
});

describe('a failed start', () => {
  /** Returns a folder that cannot be created, because a file has its name. */
  function blocked(parent: string): string {
    const folder = join(parent, 'outbox');
    writeFileSync(folder, '');
    return folder;
  }

  it('a failed start shows its reason, and the sender works once the cause is gone', async () => {
    const { start, folder: parent, stored } = await program();
    const folder = blocked(parent);
    const sender = start({ folder });
    await expect(sender.send({ payload: '1' })).rejects.toThrow('writable folder');
    expect(sender.status()).toEqual({ state: 'unavailable', reason: expect.stringContaining('writable folder') });
    rmSync(folder);
    await eventually(() => sender.status().state === 'running');
    await sender.send({ payload: '2' });
    await expect(start({ folder }).flush()).rejects.toThrow('another sender of this process');
    await sender.flush();
    expect(stored()).toEqual(['2']);
  });

  it('a failed sender that the program replaces without a stop leaves the folder to its replacement', async () => {
    const { start, folder: parent, stored } = await program();
    const folder = blocked(parent);
    const abandoned = start({ folder });
    await expect(abandoned.flush()).rejects.toThrow('writable folder');
    rmSync(folder);
    await eventually(() => abandoned.status().unsent === 0);
    const replacement = start({ folder });
    await replacement.send({ payload: '1' });
    await replacement.flush();
    expect([stored(), abandoned.status().state]).toEqual([['1'], 'unavailable']);
  });

  it.skipIf(isWindows)('the retries of a failed start do not keep a program from ending', async () => {
    const { target, folder } = await program();
    const app = await otherProcess(target, blocked(folder));
    expect((await app.send('1')).error).toContain('writable folder');
    app.child.disconnect();
    expect(await app.ended).toEqual([0, null]);
  });
});

describe.skipIf(isWindows)('another process in the folder', () => {
  const TAKEN = { state: 'unavailable', reason: 'another process uses the folder now' };

  it.each(['stop', 'kill'] as const)('after the %s of a second process, the first sends all records', async (end) => {
    const { target, start, folder, stored, lines } = await program();
    const first = start({ queues: 1 });
    await first.send({ payload: '1' });
    await first.flush();
    await target.down();
    await first.send({ payload: '2' });
    const flushed = first.flush();
    const second = await otherProcess(target, folder);
    await second.send('3');
    await eventually(() => lines.join().includes('another process uses the folder'));
    await expect(first.send({ payload: 'refused' })).rejects.toThrow('another process uses it now');
    expect(first.status()).toEqual({ ...TAKEN, unsent: 2 });
    expect((await second.send('4')).error).toBeUndefined();
    await second[end]();
    await target.up();
    await flushed;
    await first.send({ payload: '5' });
    await first.flush();
    expect([stored(), first.status()]).toEqual([['1', '2', '3', '4', '5'], { state: 'running', unsent: 0 }]);
  });

  it('a successor takes over from a frozen process, which stores nothing until the successor has stopped', async () => {
    const { target, start, folder, stored } = await program();
    const frozen = await otherProcess(target, folder);
    await frozen.send('1');
    await frozen.flush();
    frozen.child.kill('SIGSTOP');
    const successor = start();
    await successor.send({ payload: '2' });
    await successor.flush();
    frozen.child.kill('SIGCONT');
    expect(await frozen.send('refused')).toMatchObject({ error: expect.any(String), status: TAKEN });
    await successor.send({ payload: '3' });
    await successor.flush();
    await successor.stop();
    await eventually(async () => (await frozen.send('4')).error === undefined);
    await frozen.flush();
    expect([...new Set(stored())]).toEqual(['1', '2', '3', '4']);
  });

  it.runIf(hasContainers())('a successor with the same process id says so, and starts after the first', async () => {
    const { target, folder, stored } = await program();
    const first = await otherProcess(target, folder, { isInContainer: true });
    await first.send('1');
    const successor = await otherProcess(target, folder, { isInContainer: true });
    const reason = expect.stringContaining('another process with the same id, 1,');
    expect(await successor.send('refused')).toEqual({ error: reason, status: { state: 'unavailable', reason } });
    await first.send('2');
    await first.flush();
    await first.kill();
    await eventually(async () => (await successor.send('3')).error === undefined);
    await successor.flush();
    expect(stored()).toEqual(['1', '2', '3']);
  });

  it('a sender waits for another thread of its process, and continues after that thread has ended without a stop', async () => {
    const { target, start, folder, stored, lines } = await program();
    const first = start();
    await first.flush();
    const source = `
      const { parentPort, workerData: { entry, options } } = require('node:worker_threads');
      import('tsx/esm/api').then(({ tsImport }) => tsImport(entry, entry)).then(({ createHttpsSender }) => {
        const sender = createHttpsSender(options);
        parentPort.on('message', (payload) => {
          if (payload === 'exit') process.exit();
          sender.send({ payload }).then(() => parentPort.postMessage('stored'));
        });
      });`;
    const entry = new URL('../../../src/https-sender/index.ts', import.meta.url).href;
    const remote = { url: target.url, caPem: target.caPem, topic: 'orders', ...target.credential };
    const workerData = { entry, options: { folder, remote } };
    const worker = new Worker(source, { eval: true, execArgv: [], stderr: true, workerData });
    onTestFinished(async () => void (await worker.terminate()));
    worker.postMessage('1');
    await once(worker, 'message');
    await eventually(() => lines.join().includes('another process uses the folder'));
    worker.postMessage('2');
    await once(worker, 'message');
    expect(first.status()).toMatchObject(TAKEN);
    // lmdb can crash the whole process if `terminate` meets a commit. An exit of the thread waits for that commit.
    worker.postMessage('exit');
    await once(worker, 'exit');
    await eventually(() => first.status().state === 'running');
    await first.flush();
    expect(new Set(stored())).toEqual(new Set(['1', '2']));
  });
});
