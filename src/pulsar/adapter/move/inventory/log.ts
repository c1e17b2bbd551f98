/** The fates of what a broker derives from the log of a source: its compacted view, and its order in time. */
import { policyNamed } from '../../admin/index.js';
import { keepsPartitions } from './clients.js';
import { type Entry, type Facts, left } from './facts.js';
import { levelsOf } from './policies.js';

export function* compactedEntries({ source, destination, skipsCompactedView }: Facts): Iterable<Entry> {
  if (!source.isCompacted) return;
  const what = 'the compacted view';
  if (source.partitions === undefined || skipsCompactedView === true) {
    yield left(
      'compacted',
      what,
      'this move reads only the log, which may lack some keys',
      'send each key again',
      true,
    );
  } else if (destination.partitions === undefined) {
    const why = 'each key is copied, but a scalable destination keeps it no longer than its retention says';
    yield left('compacted', what, why, 'use a classic destination', true);
  } else yield { kind: 'compacted', what, fate: 'carried', ...(!destination.isCompacted && { due: 'cutover' }) };
}

/** A broker finds a time by a binary search, both for a seek and for the time to live. */
export function* orderEntries({ move, source, destination }: Facts): Iterable<Entry> {
  const what = 'the order of publish times';
  const isSingle = source.partitions !== undefined && source.partitions <= 1;
  if (!isSingle && !keepsPartitions(source.partitions, destination.partitions)) {
    const ttl = policyNamed('messageTTL');
    const ends = move.copyAttributes === true ? [source, destination] : [destination];
    const expires = ends.some((end) => Number(levelsOf(ttl, end).applied) > 0);
    const why = `the destination mixes the messages of several partitions or segments, so a seek by time can skip or repeat copies${expires ? ', and the time to live can delete them too early' : ''}`;
    const remedy = `keep the partitions, or ${expires ? 'set the time to live when the consumers have caught up' : 'seek only to times after the cut-over'}`;
    yield left('publishOrder', what, why, remedy, expires);
  } else if (String(destination.broker?.brokerEntryMetadataInterceptors).includes('AppendBrokerTimestamp')) {
    const why = `the brokers of ${move.to} stamp each entry with the time at which they store it, so a seek by time can repeat copies`;
    yield left('publishOrder', 'the times of the copies', why, 'seek only to times after the cut-over');
  }
}
