/** Which calls get the native checksum. */

import { createRequire } from 'node:module';
import * as isthmus from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import * as core from 'isthmus/core';
import { expect, it, onTestFinished, vi } from 'vitest';
import { verifyChecksum } from '../../src/modules/entry/index.js';

const defaults = await isthmus.defaultCodecs();
const messages = Array.from({ length: 8 }, (_, i) => ({ partitionKey: `k${i}`, payload: new Uint8Array(500).fill(i) }));
const options = { producerName: 'p', publishTimeMs: 1 };
const bytes = core.joinBuffers(core.writeEntry(messages, options));
const entry = core.parseEntry(bytes);
const layoutOf = (buckets: number) => core.createLayout({ segments: 1, buckets, nowMs: 0 });

function divide(codecs: core.Codecs) {
  const source = { segmentId: 0, range: { start: 0, end: 0xffff }, legacy: false };
  const stamp = { replicatedFrom: 'a', sourcePosition: '1:2' };
  return core.rebatch(
    entry,
    source,
    { cluster: 'b', active: layoutOf(2).active },
    { codecs, stamp, maxEntryBytes: 9_000 },
  );
}

async function replicate(codecs: core.Codecs) {
  const source = new MemoryTopic({ cluster: 'a', layout: layoutOf(1) });
  source.append(0, { head: bytes, payload: new Uint8Array(0) });
  const remote = new MemoryTopic({ cluster: 'b', layout: layoutOf(2) }).remote('a');
  const replicator = isthmus.createReplicator(
    { source: source.source('b'), cursors: source.cursors('b'), remote },
    { codecs },
  );
  replicator.start();
  await replicator.untilReplicated();
  await replicator.stop();
}

function watchNative() {
  const spy = vi.spyOn(createRequire(import.meta.url)('@node-rs/crc32'), 'crc32c');
  onTestFinished(() => spy.mockRestore());
  return spy;
}

it.each<[string, () => unknown]>([
  ['rebatch with the default codecs', () => divide(defaults)],
  ['rebatch with a spread of them', () => divide({ ...defaults })],
  ['rebatch with one of them', () => divide({ zstd: defaults.zstd as core.Codec })],
  ['rebatch with only their checksum', () => divide({ crc32c: defaults.crc32c as () => number })],
  ['verifyChecksum with them', () => verifyChecksum(entry, defaults)],
  ['writeEntry with them', () => isthmus.writeEntry(messages, { ...options, codecs: defaults })],
  ['writeEntries with them', () => isthmus.writeEntries(layoutOf(2), messages, { ...options, codecs: defaults })],
  ['readEntry with them', () => isthmus.readEntry(bytes, defaults)],
  ['a replicator without codecs', () => replicate({})],
])('%s uses the native checksum', async (_, call) => {
  const native = watchNative();
  await call();
  expect(native).toHaveBeenCalled();
});

it('a module without codecs computes the same parts itself, also after defaultCodecs() was called', () => {
  const expected = divide(defaults);
  const native = watchNative();
  expect(divide({})).toEqual(expected);
  expect(native).not.toHaveBeenCalled();
});

it("a host's own checksum is preferred, and decides whether an entry is damaged", () => {
  const codecs = { ...defaults, crc32c: () => 7 };
  expect(() => divide(codecs)).toThrow(expect.objectContaining({ code: 'checksumMismatch' }));
  expect(core.parseEntry(isthmus.writeEntry(messages, { ...options, codecs }).head).checksum).toBe(7);
});

it('a checksum that is no function is refused', () => {
  expect(() => divide({ crc32c: 'native' as never })).toThrow('codecs.crc32c is "native": must be a function');
});

it('the default codecs list only codecs, so that a host can wrap each member', () => {
  expect(Object.keys(defaults)).toEqual(['lz4', 'zlib', 'zstd', 'snappy']);
});
