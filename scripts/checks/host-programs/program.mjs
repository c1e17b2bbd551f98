/** The program that is bundled: `program STORAGE COMPRESSION`. It both imports and requires isthmus. */
import { mkdtempSync } from 'node:fs';
import { IsthmusError } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { replicate } from './replicate.cjs';

const [storage, compression] = process.argv.slice(2);
const newFolder = async () => (await import('isthmus/adapters/lmdb')).lmdbStorage(mkdtempSync('data-'));
let threads = 0;
process.on('worker', () => threads++);

replicate(storage === 'lmdb' ? newFolder : memoryStorage, compression).then(
  (count) => console.log(`${count} messages, ${Math.min(threads, 3)} threads`),
  (error) => console.log(error.constructor === IsthmusError ? `${error.code}: ${error.message}` : error),
);
