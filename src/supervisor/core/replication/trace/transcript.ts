/** Formats positions, entries, send results and effects for transcripts: text logs of a replicator. */

import {
  type Codecs,
  type Entry,
  joinBuffers,
  parseEntry,
  readBatch,
  type SourcePosition,
  verifyChecksum,
} from '../../../../modules/entry/index.js';
import { formatRange } from '../../../../modules/ring/index.js';
import { type ContinuityFacts, continuity } from '../continuity/decision.js';
import type { CursorRecord } from '../cursor/cursor-record.js';
import type { FoundCopy } from '../recovery/found.js';
import type { RemoteTopicLayout, Send, SendResult } from '../remote-values.js';
import type { SegmentEffect, SegmentNotice } from '../segment/segment-events.js';

/** Formats a position as `ledger:entry`. For a part of a batch, appends the part's last bucket hash in hex. */
export function positionText(at: SourcePosition | undefined): string {
  if (at === undefined) return 'nothing';
  const { ledgerId, entryId, part } = at;
  return `${ledgerId}:${entryId}${part === undefined ? '' : `:${part.toString(16).padStart(4, '0')}`}`;
}

/** Writes a time as `3s` or `250ms`. */
export function timeText(ms: number): string {
  return ms >= 1000 && ms % 1000 === 0 ? `${ms / 1000}s` : `${ms}ms`;
}

export function resultText(result: SendResult): string {
  return result.type === 'partial' ? `partial ${result.partial.toString(16)}` : result.type;
}

export function recordText({ session, settled, drained, skipped, checkpoints }: CursorRecord): string {
  return [
    positionText(settled),
    ...(drained ? ['drained'] : []),
    ...skipped.map((at) => `skipping ${positionText(at)}`),
    ...[...checkpoints].map(([segmentId, at]) => `checkpoint ${positionText(at)} in ${segmentId}`),
    ...(session === 1 ? [] : [`session ${session}`]),
  ].join(', ');
}

/** A transcript has only the facts that have shown a step back. */
export function verdictLines(facts: ContinuityFacts, rewound: CursorRecord): readonly string[] {
  const { answer, reason } = continuity('lastRead', { segment: 'same', entry: 'none', note: 'none', ...facts });
  return [`${answer}: ${reason}`, `continue at ${recordText(rewound)}`];
}

export function foundText(copies: readonly FoundCopy[] | undefined): string {
  if (copies === undefined || copies.length === 0) return 'found nothing';
  const texts = copies.map(({ position, rectangle }) => {
    const part = rectangle === undefined ? '' : ` ${formatRange(rectangle.range)}/${formatRange(rectangle.buckets)}`;
    return `${positionText(position)}${part}`;
  });
  return `found ${texts.join(', ')}`;
}

export function noticeText(notice: SegmentNotice): string {
  switch (notice.type) {
    case 'held':
      return `held ${positionText(notice.position)}, ${notice.reason}: ${notice.message}`;
    case 'skipped':
      return `skipped ${positionText(notice.position)}`;
    case 'stoppedBy':
      return `${notice.reason}: ${notice.message}`;
    case 'lostAtSource':
      return `lost at the source: after ${positionText(notice.from)} up to ${positionText(notice.to)}`;
    case 'possiblyLostAtSource':
      return `possibly lost at the source: after ${positionText(notice.from)} up to ${positionText(notice.to)}`;
    case 'keyOutsideRange':
      return `the key of ${positionText(notice.position)} is outside the range`;
    case 'chunksGivenUp':
      return `gave up the chunks of ${notice.uuid}, from ${positionText(notice.position)}`;
  }
}

export function layoutText({ epoch, active, segments }: RemoteTopicLayout): string {
  const sealed = [...segments.values()].filter(({ state }) => state === 'sealed').map(({ segmentId }) => segmentId);
  const parts = active.map(
    ({ segmentId, range, entryBucketSplits }) =>
      `${segmentId} from ${range.start.toString(16)}/${entryBucketSplits.length + 1}`,
  );
  return `the remote's epoch ${epoch}: ${parts.join(', ')}${sealed.length === 0 ? '' : `; sealed ${sealed.join(' ')}`}`;
}

export type NameKey = (key: string) => string;

export function contentText(entry: Entry, codecs: Codecs, nameKey: NameKey): string {
  const { metadata } = entry;
  const name = (key: string | undefined) => (key === undefined ? '-' : nameKey(key));
  if (metadata.markerType !== undefined) return 'marker';
  if (metadata.encrypted) return 'encrypted';
  const { chunk, numMessagesInBatch, partitionKey } = metadata;
  if (chunk !== undefined) return `${chunk.uuid} ${chunk.chunkId + 1}/${chunk.numChunks}`;
  if (numMessagesInBatch === undefined) return name(partitionKey);
  if (verifyChecksum(entry) === 'mismatch') return 'damaged';
  return readBatch(entry, codecs)
    .map((message) => name(message.partitionKey))
    .join(' ');
}

export function sendText({ position, buffers }: Send, codecs: Codecs, nameKey: NameKey): string {
  const entry = parseEntry(joinBuffers(buffers));
  return `${positionText(position)} (${contentText(entry, codecs, nameKey)})`;
}

/** Formats keys, remote segments and times for the text trace of a replicator. */
export interface Wording {
  readonly codecs: Codecs;
  readonly nameKey: NameKey;
  /** Returns the id of the remote segment to which a producer sends. */
  segmentOf(laneId: number): number | undefined;
  timeText(atMs: number): string;
}

export function effectText(effect: SegmentEffect, wording: Wording): string {
  const { codecs, nameKey } = wording;
  switch (effect.type) {
    case 'read':
      return `read${optional(' after ', effect.after)}`;
    case 'open':
      return `open ${effect.segmentId}${optional(' from ', effect.checkpoint)}${effect.unlessEmpty ? ' unless empty' : ''}`;
    case 'close':
      return `close ${wording.segmentOf(effect.laneId)}`;
    case 'send': {
      const { previous, completeTo } = effect.send;
      const whole = completeTo === undefined ? '' : `, whole up to ${positionText(completeTo ?? undefined)}`;
      const content = sendText(effect.send, codecs, nameKey);
      return `send ${content} to ${wording.segmentOf(effect.laneId)}${optional(' after ', previous)}${whole}`;
    }
    case 'recover':
      return `ask sealed ${effect.segmentId}${optional(' from ', effect.checkpoint)}`;
    case 'acquire':
      return 'ask the budget';
    case 'release':
      return 'give the budget back';
    case 'write':
      return `write ${recordText(effect.record)}`;
    case 'acknowledge':
      return `acknowledge ${positionText(effect.position)}`;
    case 'translate':
      return `ask for schema ${new TextDecoder().decode(effect.bytes)}`;
    case 'wake':
      return `wake at ${wording.timeText(effect.atMs)}`;
    case 'notice':
      return `notice ${noticeText(effect.notice)}`;
    case 'drained':
    case 'stopped':
      return effect.type;
  }
}

function optional(before: string, at: SourcePosition | undefined): string {
  return at === undefined ? '' : `${before}${positionText(at)}`;
}
