/**
 * Tells Pulsar's status 404 from that of a gateway. An ingress answers 404 while it has no healthy broker, and that says nothing
 * about a topic.
 */
import { z } from 'zod';
import type { AdminResult } from './types.js';

const OF_PULSAR = z.union([
  // A topic, a namespace or a subscription does not exist.
  z.strictObject({ reason: z.string() }),
  // This version lacks the route. Pulsar 5 gives the whole URL, and earlier versions its path.
  z.object({ status: z.literal('404'), url: z.string().regex(/^(https?:\/\/[^/]+)?\/admin\//) }),
]);

export const FOREIGN_404 = "status 404 without Pulsar's own text, probably from a gateway";

export function isOfPulsar(body: string): boolean {
  try {
    return OF_PULSAR.safeParse(JSON.parse(body)).success;
  } catch {
    return false;
  }
}

/** For a route that an operator may close to isthmus: true if the brokers or a gateway do not offer it. */
export function isHidden(result: AdminResult<unknown>): boolean {
  if (result.type === 'ok') return false;
  return result.type === 'unauthorized' || result.type === 'notFound' || result.reason.startsWith(FOREIGN_404);
}
