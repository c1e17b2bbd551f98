/** The segments of a scalable topic: their names and their ends. */
import type { SourcePosition } from '../../../core/entry/index.js';
import type { PulsarAdmin } from '../admin/index.js';
import { plainName } from '../admin/paths.js';
import type { PulsarClient } from '../protocol/index.js';
import { segmentTopic } from '../remote/segment-topics.js';
import { lastPositionOf } from '../source/index.js';
import { boundAt, entryAt } from '../source/positions.js';

export interface PulsarTopicOptions {
  readonly client: PulsarClient;
  readonly admin: PulsarAdmin;
  /** The name of the topic, `tenant/namespace/name`. A classic topic has `persistent://` before it. */
  readonly topic: string;
}

/** Returns for each segment the name of the Pulsar topic that stores it. */
export async function segmentTopicsOf({ admin, topic }: PulsarTopicOptions): Promise<ReadonlyMap<number, string>> {
  const layout = await admin.layout(topic);
  if (layout.type !== 'ok') throw new Error(`the segments of ${topic} cannot be read: ${layout.reason}`);
  return new Map(
    Array.from(layout.value.segments, ([segmentId, segment]) => [segmentId, segmentTopic(plainName(topic), segment)]),
  );
}

/**
 * Returns the last position of each non-empty segment. A segment whose newest ledger is empty is left out too. `name` is the name
 * prefix of the temporary readers used for this.
 */
export function endsOf(options: PulsarTopicOptions, name: string): Promise<ReadonlyMap<number, SourcePosition>> {
  return lastPositionsOf(options, name, entryAt);
}

/** Like `endsOf`, but returns an upper bound for a segment whose newest ledger is empty, because older ones may have entries. */
export function boundsOf(options: PulsarTopicOptions, name: string): Promise<ReadonlyMap<number, SourcePosition>> {
  return lastPositionsOf(options, name, boundAt);
}

async function lastPositionsOf(options: PulsarTopicOptions, name: string, convert: typeof entryAt) {
  const reads = Array.from(await segmentTopicsOf(options), async ([segmentId, topic]) => {
    try {
      const end = convert(await lastPositionOf(options.client, topic, name));
      return end === undefined ? [] : [[segmentId, end] as const];
    } catch (error) {
      if ((await segmentTopicsOf(options)).has(segmentId)) throw error;
      return [];
    }
  });
  return new Map((await Promise.all(reads)).flat());
}
