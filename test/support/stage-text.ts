/** Text formatting for tests: message keys, stored entries, and the reasons why replication of a segment is waiting. */

import { type Entry, parseEntry, SOURCE_POSITION_PROPERTY } from '../../src/modules/entry/index.js';
import { formatRange, hashKey } from '../../src/modules/ring/index.js';
import type { MemoryTopic } from '../../src/supervisor/adapters/memory/index.js';
import type { SegmentWait } from '../../src/supervisor/core/replication/index.js';
import * as transcript from '../../src/supervisor/core/replication/trace/transcript.js';
import { codecs } from './codecs.js';

export function waitText(wait: SegmentWait): string {
  switch (wait.for) {
    case 'remoteSegment':
      return `remote segment ${wait.segmentId} (${wait.reason})`;
    case 'operator':
      return `an operator (${wait.reason}: ${wait.message})`;
    case 'schema':
    case 'source':
      return `${wait.for} (${wait.reason})`;
    default:
      return wait.for;
  }
}

const PLACES = new Map<string, string>();

export function nameKey(key: string): string {
  return PLACES.get(key) ?? key;
}

export function contentText(entry: Entry): string {
  return transcript.contentText(entry, codecs, nameKey);
}

/**
 * Creates a key whose hashes start with the given hexadecimal digits. For `2.7`, the segment hash starts with 2 and the bucket
 * hash with 7. For `-`, there is no key.
 */
export function keyAt(place: string): string | undefined {
  if (place === '-') return undefined;
  const [segment = '', bucket = ''] = place.split('.');
  for (let i = 0; i < 1 << 20; i++) {
    const hash = hashKey(`k${i}`).toString(16).padStart(8, '0');
    if (!hash.startsWith(segment) || !hash.slice(4).startsWith(bucket)) continue;
    PLACES.set(`k${i}`, place);
    return `k${i}`;
  }
  throw new Error(`${place}: no key lies there`);
}

/** Returns a line for each segment of the remote, with its entries in order. Markers are left out. */
export function storedText(topic: MemoryTopic): string[] {
  const segments = [...topic.layout.segments.values()].sort((a, b) => a.segmentId - b.segmentId);
  return segments.map(({ segmentId, range, state }) => {
    const entries = topic.entries(segmentId).flatMap(({ bytes }) => {
      const entry = parseEntry(bytes);
      if (entry.metadata.markerType !== undefined) return [];
      const at = entry.metadata.properties.find(([name]) => name === SOURCE_POSITION_PROPERTY)?.[1] ?? '?';
      return [`${at.split(':').slice(0, 2).join(':')} (${contentText(entry)})`];
    });
    const name = `${segmentId} ${formatRange(range)}${state === 'sealed' ? ' sealed' : ''}`;
    return `${name}: ${entries.join(', ') || 'nothing'}`;
  });
}
