/** Judges a move by what Pulsar's own consumers get from its two topics. The measure is what the source has stored. */
import type { Received } from '../real-brokers/classic-client.js';
import { groupBy } from './judge.js';

export interface MoveFinding {
  readonly kind: string;
  readonly text: string;
}

/** The numbers that a subscription must still deliver: the source has confirmed them, and no consumer has acknowledged them. */
export function unconsumed(confirmed: readonly number[], consumed: readonly Received[]): number[] {
  const acknowledged = new Set(consumed.map(({ number }) => number));
  return confirmed.filter((number) => !acknowledged.has(number));
}

/** Checks that the subscription on the source has delivered all expected messages, so that it can serve as the measure. */
export function judgeSource(place: string, expected: readonly number[], source: readonly Received[]): MoveFinding[] {
  if (source.length === 0) return [{ kind: 'aborted', text: `${place}: the source has delivered no message` }];
  return unconsumed(expected, source).map((number) => ({
    kind: 'notOnSource',
    text: `${place}: message ${number} has a receipt, but the source has not delivered it`,
  }));
}

/** Compares the messages that one subscription delivers on the source with those that it delivers on the destination. */
export function judgeMove(place: string, source: readonly Received[], destination: readonly Received[]): MoveFinding[] {
  const byKey = (messages: readonly Received[]) => groupBy(messages, ({ key }) => key);
  const [originals, copies] = [byKey(source), byKey(destination)];
  return [...new Set([...originals.keys(), ...copies.keys()])].flatMap((key) => {
    const [wanted = [], found = []] = [originals, copies].map((all) => all.get(key)?.map(({ number }) => number));
    const [lost, doubled] = [without(wanted, found), without(found, wanted)];
    const findings = [
      ...lost.map((number) => ({ kind: 'lost', text: `${place}: message ${number} of ${key} does not come` })),
      ...doubled.map((number) => ({ kind: 'doubled', text: `${place}: message ${number} of ${key} comes too often` })),
    ];
    if (findings.length > 0 || wanted.every((number, i) => number === found[i])) return findings;
    return { kind: 'outOfOrder', text: `${place}: the messages of ${key} come in another order` };
  });
}

/** A producer can store a message twice, so each number of `others` removes only one. */
function without(numbers: readonly number[], others: readonly number[]): number[] {
  const left = new Map<number, number>();
  for (const number of others) left.set(number, (left.get(number) ?? 0) + 1);
  return numbers.filter((number) => {
    const count = left.get(number) ?? 0;
    left.set(number, count - 1);
    return count <= 0;
  });
}
