/** The deliberate breaks since the last release, each with its upgrade step. Empty the list after a release. */
import type { Break } from './upgrade.js';

export const BREAKS: readonly Break[] = [
  {
    step: 'If you call `openStore`',
    edits: [
      {
        files: ['docs/library/storage.md'],
        from: 'keep opening it with `openStore`.',
        to: `migrate it:

<!-- compile only: needs a folder of the old store -->

\`\`\`ts
import { lmdbStorage, migrateStore } from 'isthmus/adapters/lmdb';

await migrateStore({ from: 'data/store', to: 'data/east', cluster: 'east' });
const storage = await lmdbStorage('data/east');
\`\`\``,
      },
      { files: ['docs/library/storage.md'], from: '`openStore`', to: 'the old store' },
    ],
  },
  {
    step: 'Leave out `--redirect`',
    edits: [{ files: ['docs/reference/commands.md'], from: '`--redirect`, ', to: '' }],
  },
];
