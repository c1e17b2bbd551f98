/** The tests of a host, for any runner. `load` is its `require` or its `import`. */
const assert = require('node:assert/strict');
const { mkdtempSync } = require('node:fs');
const { replicate } = require('./replicate.cjs');

exports.register = (test, load) => {
  const entryPoints = Object.keys(require('isthmus/package.json').exports).filter((path) => !path.endsWith('.json'));
  test('each entry point loads', async () => {
    for (const path of entryPoints) assert.notEqual(Object.keys(await load(`isthmus${path.slice(1)}`)).length, 0);
  });

  const { testJoinLattice } = require('isthmus/testing');
  testJoinLattice(require('isthmus/join-lattice'), test);

  test('each codec is found', async () => {
    const { defaultCodecs } = await load('isthmus');
    assert.equal(Object.keys(await defaultCodecs()).join(), 'lz4,zlib,zstd,snappy');
  });

  test('a compressed batch is replicated between two LMDB folders', async () => {
    const { lmdbStorage } = await load('isthmus/adapters/lmdb');
    assert.equal(await replicate(() => lmdbStorage(mkdtempSync('data-')), 'lz4'), 100);
  });
};
