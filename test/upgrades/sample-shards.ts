/** A topic that a release has begun to forward, and that today's code continues. Never change its records. */
import { setImmediate } from 'node:timers/promises';
import type * as Forwarding from 'isthmus/forwarding';
import { FORMAT, type Layout } from './sample-log.js';

export type Topics = Pick<typeof Forwarding, 'admitSpans' | 'forwardTopic'>;

/** The parent has the records before this index, and ends there. Its child has the rest. */
const FIRST_OF_CHILD = 4;

interface Copy {
  readonly sender: Topics;
  readonly receiver: Topics;
  readonly layout: Layout;
  /** By segment, and then by source. The copy changes them. */
  readonly windows: readonly Record<string, Forwarding.SourceWindow>[];
  /** The topic has so many records. */
  readonly count: number;
  /** This segment fails for each transaction with records. */
  readonly down?: number;
  /** Another process is in charge of the parent. */
  readonly onlyChild?: boolean;
}

function shardOf(source: string, all: readonly number[], ended: boolean): Forwarding.TopicShard<number> {
  return {
    source,
    cursor: { startAfter: -1 },
    async read(after) {
      const records = all.filter((index) => FORMAT.positionOf(index) > after);
      return { records, bytes: records.length, ended };
    },
  };
}

/** Copies for ten simulated seconds. Returns the records that it has stored, in their order, and the codes of the reports. */
export async function copyShards(copy: Copy): Promise<{ stored: number[]; reports: string[] }> {
  const { sender, receiver, layout, count, down } = copy;
  const stored: number[] = [];
  const reports: string[] = [];
  const all = [...Array(count).keys()];
  const parent = shardOf('parent', all.slice(0, FIRST_OF_CHILD), count >= FIRST_OF_CHILD);
  const child = { ...shardOf('child', all.slice(FIRST_OF_CHILD), false), parents: [{ source: 'parent' }] };
  const destination: Forwarding.TopicDestination<number> = {
    ...FORMAT,
    layout: async () => layout,
    async storeSpans(segmentId, offers, sources) {
      if (segmentId === down && offers.some(({ records }) => records.length > 0)) throw new Error('down');
      const kept = copy.windows[segmentId];
      if (kept === undefined) return 'sealed';
      const before = sources.flatMap((source) => kept[source] ?? []);
      const { batches, windows, answers } = receiver.admitSpans(offers, before, {
        ...FORMAT,
        nowMs: 1_700_000_000_000,
      });
      for (const window of windows) kept[window.source] = window;
      stored.push(...batches.flatMap(({ records }) => records));
      return answers;
    },
  };
  const signal = { aborted: false };
  let seconds = 0;
  await sender.forwardTopic(() => (copy.onlyChild ? [child] : [child, parent]), destination, {
    wait: () => setImmediate(),
    signal,
    onError: ({ code }) => reports.push(code),
    onStatus() {
      signal.aborted = ++seconds >= 10;
    },
  });
  return { stored, reports };
}
