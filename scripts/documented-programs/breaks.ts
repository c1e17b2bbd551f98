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
  {
    step: 'In your `CopyStore`, replace `store` by `update`',
    edits: [
      {
        files: ['examples/small-host/ports.ts'],
        from: 'store: (segmentId, entries, window) => log.append(segmentId, entries, withoutOldSources(window)),',
        to: `update: (segmentId, decide) =>
      log.transaction(async (write) => {
        const segment = log.segments.get(segmentId);
        if (segment === undefined || segment.sealed) return 'sealed';
        const { entries, window } = decide(segment.window);
        const texts = entries.map((bytes) => Buffer.from(bytes).toString('base64'));
        await write({ type: 'append', segmentId, entries: texts, window: withoutOldSources(window) });
        return 'stored';
      }),`,
      },
      {
        files: ['examples/nats/copies.ts'],
        from: 'store: (segmentId, entries, window) => update(segmentId, () => ({ entries, window })),',
        to: '',
      },
      {
        files: ['examples/nats/tests/faults.ts'],
        from: '.store(0, entries, { producers: {} })',
        to: '.update(0, (window) => ({ entries, window }))',
      },
    ],
  },
  {
    step: 'Give each offer and each send the field `previous`',
    edits: [
      {
        files: ['docs/library/modules.md', 'examples/modules/dedup-keys.ts'],
        from: '{ position: parseSourcePosition(position) }',
        to: '{ position: parseSourcePosition(position), previous: undefined }',
      },
      {
        files: ['examples/guide/plan-copies.ts'],
        from: 'offer: { position',
        to: 'offer: { previous: undefined, position',
      },
      {
        files: ['examples/guide/replicator.ts'],
        from: 'readonly (Send & {',
        to: "readonly (Omit<Send, 'previous'> & {",
      },
      { files: ['examples/guide/replicator.ts'], from: '{ ...copy, ', to: '{ ...copy, previous: undefined, ' },
    ],
  },
];
