/** Direct read and append access to one Pulsar segment. Applications and replicators can keep using the segment. */

import type { SourcePosition } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import { systemClock } from '../../../platform/index.js';
import type { Send, SendResult, StoredEntry } from '../../../supervisor/ports/index.js';
import type { PulsarClient } from '../protocol/index.js';
import { lastPositionOf, newReaderName, type ReadBackWait, readBack } from '../reading/index.js';
import { segmentTopic } from '../topic/index.js';
import { openProducer } from './producer.js';

/** Names one Pulsar segment, and the client that reads it or appends to it directly. */
export interface SegmentAccess {
  readonly client: PulsarClient;
  /** The scalable topic, `tenant/namespace/name`. */
  readonly topic: string;
  readonly segment: Segment;
  /** Name prefix of the readers and producers that are opened on the segment. */
  readonly name: string;
  /** Called when reading a segment stalls: entries remain, but the broker has delivered none for some time. */
  readonly onWaiting: (wait: ReadBackWait) => void;
}

const SEND_TIMEOUT_MS = 60_000;
const WAITING_AFTER_MS = 5_000;

/** Yields a segment's entries after the position `after`, up to `through` (default: the current end of the segment). */
export async function* readSegment(
  access: SegmentAccess,
  { after, through }: { readonly after?: SourcePosition | undefined; readonly through?: SourcePosition | 'end' } = {},
): AsyncGenerator<StoredEntry, void, undefined> {
  const { client, topic, segment, name, onWaiting } = access;
  const place = {
    client,
    onWaiting,
    segmentId: segment.segmentId,
    topic: segmentTopic(topic, segment),
    readerName: name,
    clock: systemClock,
    waitingAfterMs: WAITING_AFTER_MS,
  };
  const end = through ?? (segment.state === 'sealed' ? 'end' : await lastPositionOf(client, place.topic, name));
  const range = { after, through: end };
  for await (const entries of readBack(place, range, new AbortController().signal)) yield* entries;
}

/** Adds one entry at the end of a segment. */
export async function addEntry(access: SegmentAccess, send: Send): Promise<SendResult> {
  const { promise: result, resolve: report } = Promise.withResolvers<SendResult>();
  const opened = await open(access, report);
  if (opened.type !== 'opened') return opened;
  opened.producer.send(send);
  return result.finally(() => opened.producer.close());
}

function open({ client, topic, segment, name }: SegmentAccess, onResult: (result: SendResult) => void) {
  const place = {
    client,
    topic: segmentTopic(topic, segment),
    name: newReaderName(name),
    // This producer writes no barrier.
    sourceCluster: name,
    clock: systemClock,
    sendTimeoutMs: SEND_TIMEOUT_MS,
    maxEntryBytes: (bytes: number) => bytes,
    onClosing: () => undefined,
  };
  return openProducer(place, onResult);
}
