/** `npm run write -- vectors` writes the files in test/vectors anew. Read the diff: other implementations rely on these results. */
import { writeFileSync } from 'node:fs';
import { FILES, FOLDER } from './files.js';
import { vectorsOf } from './operations.js';

for (const [file, inputs] of Object.entries(FILES)) {
  writeFileSync(new URL(file, FOLDER), JSON.stringify(vectorsOf(inputs)));
}
