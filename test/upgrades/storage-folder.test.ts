import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { it, onTestFinished } from 'vitest';
import { RELEASES } from '../../scripts/releases.js';
import { storeFolder } from '../support/lmdb.js';
import { continueSample } from './storage-sample.js';

it.each(RELEASES.slice(3))(
  'producers, consumers and replication continue in an lmdbStorage of release %s',
  async (release) => {
    const open = async (side: string) => {
      const folder = storeFolder();
      onTestFinished(() => folder.remove());
      const sample = new URL(`../fixtures/releases/${release}/storage-${side}.mdb.gz`, import.meta.url);
      writeFileSync(join(folder.path, 'data.mdb'), gunzipSync(readFileSync(sample)));
      const storage = await lmdbStorage(folder.path);
      onTestFinished(() => storage.close());
      return storage;
    };
    await continueSample(release, await open('east'), await open('west'));
  },
);
