/** Lets the moves of a cluster share equal answers. Each move keeps the settings of two brokers, which have about 35 KB each. */
import type { PulsarAdmin, Values } from '../../admin/index.js';

const MAX_KEPT = 32;
/** By their JSON text, in the order of their last use. */
const KEPT = new WeakMap<PulsarAdmin, Map<string, Values>>();

/** Returns an equal object of an earlier call, if there was one lately. */
export function sharedAnswer(admin: PulsarAdmin, answer: Values): Values {
  const kept = KEPT.get(admin) ?? new Map<string, Values>();
  const text = JSON.stringify(answer);
  const shared = kept.get(text) ?? answer;
  kept.delete(text);
  KEPT.set(admin, kept.set(text, shared));
  const [oldest = text] = kept.keys();
  if (kept.size > MAX_KEPT) kept.delete(oldest);
  return shared;
}
