/** Large input below the limits fits into a small heap, and input past them is refused before the work begins. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { memoryStorage } from 'isthmus/adapters/memory';
import { expect, it, vi } from 'vitest';
import { brokerOn, numbered } from '../../../support/storage.js';

it('`writeEntry` writes 400,000 messages with 128 MB of heap', async () => {
  const code = `
    import { countMessages, joinBuffers, writeEntry } from './src/modules/entry/index.ts';
    const payload = new Uint8Array(0);
    const messages = Array.from({ length: 400_000 }, (_, n) => ({ partitionKey: String(n), payload }));
    console.log(countMessages(joinBuffers(writeEntry(messages, { producerName: 'p', publishTimeMs: 0 }))));`;
  const flags = ['--max-old-space-size=128', '--import', 'tsx', '--input-type=module', '--eval', code];
  expect((await promisify(execFile)(process.execPath, flags)).stdout).toMatch(/400000/);
});

it('a topic with too many buckets is refused, and is not created', async () => {
  const shape = { segments: 4_096, buckets: 65_536 };
  const refusal = {
    code: 'tooLarge',
    message: '4096 segments have 268435456 buckets together: a topic has at most 4194304',
  };
  const broker = await brokerOn(memoryStorage());
  await expect(broker.createTopic('orders', shape)).rejects.toMatchObject(refusal);
  expect(await broker.topics()).toEqual([]);
});

it('a send with a payload that consumers cannot open is refused before anything is compressed', async () => {
  const compress = vi.fn((bytes: Uint8Array) => bytes);
  const broker = await brokerOn(memoryStorage(), {
    codecs: { zlib: { provider: 'a test', compress, decompress: compress } },
  });
  const producer = (await broker.createTopic('orders')).producer('app', { compression: 'zlib' });
  const messages = [...numbered(0, 100), { payload: new Uint8Array(64 * 2 ** 20 + 1) }];
  await expect(producer.send(messages)).rejects.toMatchObject({ code: 'tooLarge' });
  expect(compress).not.toHaveBeenCalled();
});
