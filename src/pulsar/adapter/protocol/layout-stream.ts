/** Reads the layouts of a scalable topic that a broker sends: the current one, and a new one after every change. */
import type { Segment } from '../../../modules/layout/index.js';
import type { LayoutSegment } from './command-fields.js';
import { refused } from './commands.js';
import type { StreamKind } from './stream.js';
import type { LayoutUpdate } from './types.js';

const SEALED = 1;

export function layoutStream(topic: string): StreamKind<LayoutUpdate> {
  const prefix = `segment://${topic.replace(/^\w+:\/\//, '')}/`;
  return {
    apply: (_, { epoch, segments }) => ({ epoch, segments: [...segments].sort((a, b) => a.segmentId - b.segmentId) }),
    isActive: ({ segments }, name) =>
      name.startsWith(prefix) &&
      segments.some(({ segmentId, state }) => state === 'active' && name.endsWith(`-${segmentId}`)),
    // Do not let the broker create a missing topic, because isthmus decides which segments a new topic gets.
    opening: (sessionId) => ({ layoutLookup: { sessionId, topic, createIfMissing: false } }),
    closing: (sessionId) => ({ layoutClose: { sessionId } }),
    read({ layoutUpdate }) {
      if (layoutUpdate === undefined) return { type: 'malformed', reason: 'a layout session got another command' };
      const { dag, error, message } = layoutUpdate;
      if (error !== undefined) return refused(error, message);
      if (dag === undefined) return { type: 'malformed', reason: 'a layout update without a layout' };
      const update = { epoch: Number(dag.epoch), segments: (dag.segments ?? []).map(readSegment) };
      if ([update.epoch, ...update.segments.flatMap(numbersOf)].every(Number.isSafeInteger))
        return { type: 'update', update };
      return { type: 'malformed', reason: 'a layout with an id, epoch or time beyond 2^53' };
    },
  };
}

function readSegment(segment: LayoutSegment): Segment {
  const { parentIds = [], childIds = [], entryBucketSplits = [], legacyTopicName = '' } = segment;
  return {
    segmentId: Number(segment.segmentId),
    range: { start: segment.hashStart, end: segment.hashEnd },
    state: segment.state === SEALED ? 'sealed' : 'active',
    parentIds: parentIds.map(Number),
    childIds: childIds.map(Number),
    entryBucketSplits,
    createdAtEpoch: Number(segment.createdAtEpoch),
    sealedAtEpoch: Number(segment.sealedAtEpoch ?? -1),
    createdAtMs: Number(segment.createdAtMs),
    sealedAtMs: Number(segment.sealedAtMs ?? -1),
    ...(legacyTopicName === '' ? {} : { legacyTopicName }),
  };
}

function numbersOf(segment: Segment): readonly number[] {
  const { segmentId, parentIds, childIds, createdAtEpoch, sealedAtEpoch, createdAtMs, sealedAtMs } = segment;
  return [segmentId, ...parentIds, ...childIds, createdAtEpoch, sealedAtEpoch, createdAtMs, sealedAtMs];
}
