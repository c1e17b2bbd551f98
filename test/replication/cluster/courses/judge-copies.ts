/** Judges the copies that one cluster has stored: each is in its place, comes once, and comes in the order of its key. */
import { FORMAT } from '../stage.js';
import type { Arrival, Site, Written } from './site.js';

export function complaintsOfCopies(
  site: Site,
  written: readonly Written[],
  isReportedAsLost: (write: Written) => boolean,
): string[] {
  const complaints: string[] = [];
  const writeOf = (message: string) => written[Number.parseInt(message.split('=')[1] as string, 10)] as Written;
  const complain = (fault: string, message: string, { topic, batch }: Arrival) =>
    complaints.push(`${fault}: ${message} in ${topic.name}, from ${batch.origin} to ${site.name}`);

  for (const arrival of [...site.arrivals, ...site.undoneArrivals]) {
    const { topic, segment, batch } = arrival;
    for (const { text, segmentHash = 0 } of FORMAT.decode(batch.data)) {
      const write = writeOf(text);
      const { start = 0, end = Infinity } = segment?.range ?? {};
      const isInPlace = write.topic.name === topic.name && start <= segmentHash && segmentHash <= end;
      if (!isInPlace || write.origin.name !== batch.origin) complain('a message is misplaced', text, arrival);
      if (write.topic.generation !== topic.generation) complain('a deleted message has come', text, arrival);
      if (write.duties.get(site) === 'excluded') complain('an excluded message has come', text, arrival);
    }
  }

  // A write that its own cluster has lost has no place in the order of that cluster. Nor does the manual promise an order
  // for a deleted batch that was reported as lost: only a late request can bring it, which its sender cannot call back.
  const hasOrder = (write: Written) => !write.isUndone && (write.origin.keeps(write) || !isReportedAsLost(write));
  const seen = new Set<string>();
  const lastOfKey = new Map<string, Written>();
  for (const arrival of site.arrivals) {
    for (const message of arrival.batch.data.split(',')) {
      const write = writeOf(message);
      const { number, topic, origin } = write;
      const key = `${topic.name} ${topic.generation} ${origin.label} ${message.split('=')[0]}`;
      const last = lastOfKey.get(key) ?? write;
      // A late request can bring a write that the sender has given up. The window of a later life does not drop it.
      const isGivenUp = write.life !== last.life && (write.duties.get(site) === 'optional' || isReportedAsLost(write));
      if (seen.has(message)) complain('a message is repeated', message, arrival);
      else if (number >= last.number) {
        if (!write.isUndone) lastOfKey.set(key, write);
      } else if (hasOrder(write) && !isGivenUp) complain('a message is out of order', message, arrival);
      seen.add(message);
    }
  }
  return complaints;
}
