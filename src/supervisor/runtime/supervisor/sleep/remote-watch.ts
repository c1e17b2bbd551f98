/** Watches a topic on a cluster that only receives copies from this process: its watermarks show that it still has them. */
import type { SegmentIdentity } from '../../../../modules/dedup-keys/index.js';
import { formatSourcePosition } from '../../../../modules/entry/index.js';
import type { SupervisedCluster, WatchIdle } from '../../../ports/index.js';
import { currentLayout } from '../../current-layout.js';
import { withTopic } from '../../operations/with-topic.js';
import { stampOf } from './row.js';

/** `sent` has the segments of each source cluster. */
export function remoteWatch(
  cluster: SupervisedCluster,
  sent: ReadonlyMap<string, readonly SegmentIdentity[]>,
  signal: AbortSignal,
): WatchIdle {
  const read = (topic: string) =>
    withTopic(cluster, topic, signal, async (ports) => {
      const reads = Array.from(sent, async ([from, sources]) => {
        const remote = ports.remote?.(from);
        if (remote?.supports.dedup !== 'window') throw new Error(`${cluster.name} has no watermarks`);
        const layout = await currentLayout((watching) => remote.layouts(watching), signal);
        const asked = sources.flatMap((source) =>
          Array.from(layout.segments.keys(), (id) => remote.watermark(source, id)),
        );
        const marks = (await Promise.all(asked)).map((one) => {
          if (one.type !== 'known') throw new Error(`a watermark of ${cluster.name} is ${one.type}`);
          return one.watermark && formatSourcePosition(one.watermark);
        });
        return { layout, text: `${stampOf(layout)} ${marks.join()}` };
      });
      const all = await Promise.all(reads);
      return { layout: all[0]?.layout, text: all.map(({ text }) => text).join(';') };
    });
  return async (topic) => {
    const { layout, text } = await read(topic);
    return (
      layout && {
        layout,
        watch: { isUnchanged: async () => (await read(topic)).text === text, close: () => undefined },
      }
    );
  };
}
