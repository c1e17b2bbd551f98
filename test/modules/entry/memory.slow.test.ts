/** A host may transfer the buffer of a result to a thread. */
import { runInNewContext } from 'node:vm';
import { buildSync } from 'esbuild';
import * as core from 'isthmus/core';
import { expect, it } from 'vitest';
import { tryTransfer } from '../../support/transfer.js';

const [bundle] = buildSync({
  stdin: {
    contents: "export { parseEntry, rebatch, restamp } from './src/supervisor/core/index.ts';",
    resolveDir: '.',
  },
  bundle: true,
  globalName: 'core',
  write: false,
}).outputFiles;

function loadWith(globals: object): typeof core {
  return runInNewContext(`${bundle?.text}; core`, { TextEncoder, TextDecoder, structuredClone, ...globals });
}

const imitation = (markAsUntransferable: () => void) => ({
  process: { getBuiltinModule: () => ({ markAsUntransferable }) },
});
const RUNTIMES = {
  Node: core,
  'a browser': loadWith({}),
  'a runtime that ignores the mark': loadWith(imitation(() => undefined)),
  'a runtime that refuses the mark': loadWith(imitation(() => expect.unreachable('not implemented'))),
};

const range = { start: 0, end: 0xffff };
const remote = { cluster: 'b', active: [{ segmentId: 0, range, entryBucketSplits: [0x4000, 0x8000] }] };
const stamp = { replicatedFrom: 'a', sourcePosition: '1:2' };

it.each(Object.entries(RUNTIMES))(
  'in %s, the transfer of a result changes no other result and no later call',
  (_, module) => {
    for (const payloadBytes of [10, 40_000]) {
      const messages = Array.from({ length: 20 }, (_, i) => ({
        partitionKey: `k${i}`,
        payload: new Uint8Array(payloadBytes).fill(i),
      }));
      const entry = module.parseEntry(
        core.joinBuffers(core.writeEntry(messages, { producerName: 'p', publishTimeMs: 1 })),
      );
      const options = { codecs: {}, stamp, maxEntryBytes: 1_000_000 };
      const resultsOf = () => [
        module.restamp(entry, stamp).head,
        module.restamp(entry, stamp).head,
        ...module
          .rebatch(entry, { segmentId: 0, range, legacy: false }, remote, options)
          .flatMap(({ buffers }) => [buffers.head, buffers.payload]),
      ];
      const describe = (bytes: Uint8Array) =>
        bytes.length === 0 ? 'empty' : `${bytes.length} bytes, hash ${core.hashKey(bytes)}`;
      const results = resultsOf();
      const expected = results.map(describe);
      expect(expected).toHaveLength(8);
      for (const [i, result] of results.entries()) {
        tryTransfer(result);
        expect(results.slice(i + 1).map(describe)).toEqual(expected.slice(i + 1));
        expect(resultsOf().map(describe)).toEqual(expected);
      }
    }
  },
);
