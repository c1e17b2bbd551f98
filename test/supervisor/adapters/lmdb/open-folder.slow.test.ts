/** An open folder needs neither its path nor a new descriptor, and its file grows in few steps. */
import { execFile } from 'node:child_process';
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { BrokerStorage } from 'isthmus';
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { expect, it, onTestFinished } from 'vitest';
import { storeFolder } from '../../../support/lmdb.js';
import { brokerOn, upTo } from '../../../support/storage.js';

function newPath(): string {
  const { path, remove } = storeFolder();
  onTestFinished(remove);
  return join(path, 'data');
}

/** Runs `mishap` in a process that has opened a folder. Returns how many of 300 later messages of 4 kB are stored. */
async function storedAfter(mishap: string): Promise<number> {
  const program = `
    import fs from 'node:fs';
    import { lmdbStorage } from 'isthmus/adapters/lmdb';
    import { openBroker } from 'isthmus/adapters/storage';
    const storage = await lmdbStorage(process.argv[1]);
    const topic = await (await openBroker(storage, { cluster: 'east', remotes: [] })).createTopic('orders');
    const consumer = await topic.subscribe('billing');
    const { stdout } = process;
    ${mishap};
    for (let n = 0; n < 300; n++) await topic.producer('shop').send([{ payload: Buffer.alloc(4_000, n) }]);
    stdout.write(String(await consumer.backlog()));
    await storage.close();`;
  const command = [process.execPath, '--import', 'tsx', '--input-type=module', '--eval', program, newPath()];
  const { stdout } = await promisify(execFile)('sh', ['-c', 'ulimit -n 512 && exec "$0" "$@"', ...command]);
  return Number(stdout);
}

it('sends are stored while the process has no free descriptor', async () => {
  expect(await storedAfter(`try { for (;;) fs.openSync('/dev/null', 'r'); } catch {}`)).toBe(300);
});

it('sends are stored after the process has lost the right to open the folder', async () => {
  // Only root can become another user, and only other users obey the mode of a file.
  const isRoot = process.getuid?.() === 0;
  const mishap = isRoot ? 'process.setuid(65534)' : `fs.chmodSync(process.argv[1] + '/data.mdb', 0)`;
  expect(await storedAfter(mishap)).toBe(300);
});

it('sends are stored after the folder was renamed', async () => {
  const path = newPath();
  const storage = await lmdbStorage(path);
  onTestFinished(storage.close);
  const topic = await (await brokerOn(storage)).createTopic('orders');
  const consumer = await topic.subscribe('billing');
  renameSync(path, `${path}.moved`);
  for (const n of upTo(300)) await topic.producer('shop').send([{ payload: Buffer.alloc(4_000, n) }]);
  expect(await consumer.backlog()).toBe(300);
});

it('while large sends make the file grow, few transactions run twice', async () => {
  const storage = await lmdbStorage(newPath());
  onTestFinished(storage.close);
  let runs = 0;
  const update: BrokerStorage['update'] = (keys, decide) =>
    storage.update(keys, (values) => {
      runs++;
      return decide(values);
    });
  const producer = (await (await brokerOn({ ...storage, update })).createTopic('orders')).producer('shop');
  for (const n of upTo(200)) await producer.send([{ payload: Buffer.alloc(200_000, n) }]);
  expect(runs).toBeLessThan(250);
});
