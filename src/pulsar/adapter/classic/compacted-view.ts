/** Reads a classic topic as a reader of its compacted view does: the result of the last compaction, and then the log. */
import { LAST_ID } from '../../../modules/entry/index.js';
import { systemClock } from '../../../platform/index.js';
import type { AuditedTopic } from '../../../supervisor/ports/index.js';
import { CompactedReader, PacedFlow } from '../reading/index.js';
import { segmentTopic } from '../topic/index.js';
import type { ClassicConnection, ComparisonReads } from './classic-connection.js';

const PAGE = { maxEntries: 1_000, maxBytes: 4 * 1024 * 1024 };

export function compactedView(
  { client }: ClassicConnection,
  reads: ComparisonReads,
  topic: string,
  name: string,
): AuditedTopic {
  return {
    ...reads.topic({ topic: `persistent://${topic}`, name }),
    async *read(partition, { after, through }, signal) {
      const end = through === 'end' ? { ledgerId: LAST_ID, entryId: LAST_ID } : through;
      const pace = await reads.pace(`persistent://${topic}`, partition, name);
      const flow = pace && new PacedFlow(pace, systemClock, PAGE.maxEntries);
      const reader = new CompactedReader({ client, topic: segmentTopic(topic, partition), name, end, flow }, after);
      try {
        for (;;) {
          const entries = await reader.read({ ...PAGE, signal });
          if (entries.length === 0) return;
          yield entries;
        }
      } finally {
        await reader.close();
      }
    },
  };
}
