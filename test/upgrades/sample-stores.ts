/** The store of a cluster as JSON. The state, the records and the layouts have the form that its library has given them. */
import type { Cluster } from './mixed-clusters.js';

interface SampleSegment {
  readonly segmentId: number;
  readonly last: string | undefined;
  readonly deletedUpTo: string | undefined;
  readonly batches: readonly {
    readonly position: string;
    readonly data: string;
    readonly origin: string | undefined;
    readonly atMs: number;
  }[];
}

interface SampleTopic {
  readonly name: string;
  readonly exists: boolean;
  readonly generation: number;
  readonly layout: object | undefined;
  readonly records: Readonly<Record<string, string>>;
  readonly segments: readonly SampleSegment[];
}

export interface SampleStore {
  readonly state: string | undefined;
  readonly topics: readonly SampleTopic[];
}

export function sampleOf({ store, library }: Cluster): SampleStore {
  const { formatLayout, formatSourcePosition: format } = library;
  const { state, topics } = store.snapshot();
  return {
    state,
    topics: Array.from(topics, ([name, { exists, generation, layout, records, segments }]) => ({
      name,
      exists,
      generation,
      layout: layout && formatLayout(layout),
      records: Object.fromEntries(records),
      segments: Array.from(segments, ([segmentId, { last, deletedUpTo, batches }]) => ({
        segmentId,
        last: last && format(last),
        deletedUpTo: deletedUpTo && format(deletedUpTo),
        batches: batches.map(({ position, data, origin, atMs }) => ({
          position: format(position),
          data,
          origin,
          atMs,
        })),
      })),
    })),
  };
}

/** Replaces the contents of the cluster's store. */
export function fillStore({ store, library }: Cluster, { state, topics }: SampleStore): void {
  const { parseLayout, parseSourcePosition: parse } = library;
  const segmentOf = ({ last, deletedUpTo, batches }: SampleSegment) => ({
    last: last === undefined ? undefined : parse(last),
    deletedUpTo: deletedUpTo === undefined ? undefined : parse(deletedUpTo),
    batches: batches.map((batch) => ({
      ...batch,
      position: parse(batch.position),
      isCopy: batch.origin !== undefined,
    })),
  });
  const topicOf = ({ exists, generation, layout, records, segments }: SampleTopic) => ({
    exists,
    generation,
    layout: layout === undefined ? undefined : parseLayout(layout),
    records: new Map(Object.entries(records)),
    segments: new Map(segments.map((segment) => [segment.segmentId, segmentOf(segment)])),
  });
  store.restore({ state, topics: new Map(topics.map((topic) => [topic.name, topicOf(topic)])) });
}
