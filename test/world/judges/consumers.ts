/** The judge of consumers: isthmus acknowledges no message for an application that no consumer has processed. */
import type { Acknowledged } from '../broker/broker.js';
import { BY_EXPIRY } from '../broker/subscription.js';
import { BILLING } from '../plan/mix.js';
import type { Record } from './record.js';
import type { Violation } from './violation.js';

export function judgeAcknowledgement(
  record: Record,
  cluster: string,
  { topic, subscription, payloads, by }: Acknowledged,
): Violation | undefined {
  if (subscription !== BILLING) {
    for (const one of payloads)
      if (record.messages.get(one)?.origin === cluster) record.passed.add(`${subscription} ${one}`);
    return undefined;
  }
  // The manual: a message that the old cluster drops from the subscription counts as acknowledged.
  if (by === BY_EXPIRY) for (const payload of payloads) record.processed.add(payload);
  if (by === 'isthmus') record.count('acknowledgedForApplication');
  // The manual: nothing shows that a source has forgotten a message which no stored cursor had passed.
  const hasNoTrace = (one: string) => record.isForgotten(one) && !record.passed.has(`isthmus.${cluster} ${one}`);
  const unprocessed = payloads.filter((payload) => !record.processed.has(payload) && !hasNoTrace(payload));
  if (unprocessed.length === 0) return undefined;
  const text = `${by} has acknowledged ${unprocessed.join(' ')} for ${BILLING} of ${topic} on ${cluster}`;
  return { rule: 'consumers: unprocessed', text };
}
