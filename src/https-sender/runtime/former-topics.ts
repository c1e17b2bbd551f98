/**
 * Reports that records for another topic block the folder. They wait for consent even if the target server lacks that topic,
 * because a misspelled topic looks like a deleted topic, whose records were meant for other consumers.
 */
import { sleepOrAbort, systemClock } from '../../platform/index.js';
import type { TopicConsent } from './topic-consent.js';

/** How often the folder is read while records for the sender's own topic come first. */
const POLL_MS = 200;

/** Calls `report` once, when the oldest record is for another topic. Ends earlier after consent, or if the signal aborts. */
export async function watchFormerTopics(
  consent: TopicConsent,
  report: (question: string) => void,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted && consent.question !== undefined) {
    if (consent.isBlocking) return report(consent.question);
    await sleepOrAbort(systemClock, POLL_MS, signal);
  }
}
