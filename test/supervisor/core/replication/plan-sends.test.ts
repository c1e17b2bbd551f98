/** Tests how one entry is replicated: the metadata of its copies, and the reasons to hold it. */
import { expect, it } from 'vitest';
import { type Entry, joinBuffers, parseEntry, verifyChecksum } from '../../../../src/modules/entry/index.js';
import { choosePath, type RemoteLayout } from '../../../../src/modules/fit-checks/index.js';
import { type Plan, planSends } from '../../../../src/supervisor/core/replication/planning/plan-sends.js';
import { codecs } from '../../../support/codecs.js';
import { batch, FIVE_MIB, message, remoteOf, STAMP, single, WHOLE_SOURCE } from '../../../support/rebatch.js';

const SIXTEEN_BUCKETS = remoteOf(
  [0],
  Array.from({ length: 15 }, (_, i) => (i + 1) * 0x1000),
);

function plan(entry: Entry, remote: RemoteLayout, options = { codecs }): Plan {
  const path = choosePath(entry, WHOLE_SOURCE, remote);
  if (path.kind === 'skip' || path.kind === 'hold') throw new Error(path.reason);
  return planSends({
    entry,
    position: { ledgerId: 7n, entryId: 3n },
    path,
    source: WHOLE_SOURCE,
    sourceCluster: STAMP.replicatedFrom,
    remote,
    maxEntryBytes: FIVE_MIB,
    options,
    done: undefined,
    schemaVersion: undefined,
  });
}

/** The copies of an entry, as the remote stores them. */
function copiesOf(entry: Entry): Entry[] {
  const planned = plan(entry, SIXTEEN_BUCKETS);
  if (planned.kind === 'hold') throw new Error(planned.message);
  return planned.sends.map(({ buffers }) => parseEntry(joinBuffers(buffers)));
}

it('a byte[] key of a classic topic gets the same bucket hash in a single message and in a batch (E9 hashed bytes)', () => {
  for (let i = 0; i < 50; i++) {
    const key = { partitionKey: Buffer.from([i, 255 - i, 7]).toString('base64'), partitionKeyB64: true };
    const [alone] = copiesOf(single(key, { stamp: false }));
    const [inBatch] = copiesOf(batch([{ ...message(undefined), ...key }], { stamp: false }));
    expect(inBatch?.metadata.stamp).toBeDefined();
    expect(alone?.metadata.stamp).toEqual(inBatch?.metadata.stamp);
    expect(alone && verifyChecksum(alone)).toBe('ok');
  }
});

it('the replicator adds no bucket hash to an unbatched message if the broker can derive the correct bucket from the key (E2 metadata view)', () => {
  for (const outer of [
    {},
    { partitionKey: 'k' },
    { partitionKey: 'aw==', partitionKeyB64: true, orderingKey: new Uint8Array(2) },
  ]) {
    const [copy] = copiesOf(single(outer, { stamp: false }));
    expect(copy?.metadata.stamp).toBeUndefined();
  }
});

it('if a batch has to be divided and a codec fails for one of the new batches, none of them is sent', () => {
  const compress = () => {
    throw new RangeError('out of memory');
  };
  const broken = { codecs: { ...codecs, lz4: { provider: 'lz4', decompress: codecs.lz4.decompress, compress } } };
  const entry = batch([message('a'), message('b')], { compression: 'lz4', stamp: false });
  expect(plan(entry, SIXTEEN_BUCKETS, broken)).toEqual({
    kind: 'hold',
    reason: 'codecUnavailable',
    message: expect.stringMatching(/^the codec lz4 \(lz4\) cannot compress \d+ bytes: out of memory$/),
  });
});
