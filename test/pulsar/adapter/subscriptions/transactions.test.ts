/** Asks a fake admin REST for pending acknowledgements. The answers are those of Pulsar 4.0.8 and 5.0.1. */
import { expect, it } from 'vitest';
import type { AdminFailure } from '../../../../src/pulsar/adapter/admin/index.js';
import { pendingAcknowledgements } from '../../../../src/pulsar/adapter/subscriptions/transactions.js';

const TOPICS = ['persistent://t/n/x-partition-0', 'persistent://t/n/x-partition-1'] as const;
const NONE = { state: 'None', ongoingTxnSize: 0 };

function ask(second: object | AdminFailure) {
  const read = async <T>(path: string, parse: (value: unknown) => T) => {
    const answer = path === '../v3/transactions/pendingAckStats/t/n/x-partition-1/a%20b' ? second : NONE;
    return 'reason' in answer ? (answer as AdminFailure) : ({ type: 'ok', value: parse(answer) } as const);
  };
  return pendingAcknowledgements({ read }, TOPICS, 'a b');
}

it.each([
  ['no open transaction', { state: 'Ready', ongoingTxnSize: 0 }, [], []],
  ['an open transaction', { state: 'Ready', ongoingTxnSize: 1 }, [TOPICS[1]], []],
  ['a refusal', { type: 'unauthorized', reason: 'no' }, [], [TOPICS[1]]],
])('a partition that answers with %s is reported as that', async (_, answer, open, unknown) => {
  expect(await ask(answer)).toEqual({ open, unknown: new Set(unknown) });
});

it.each([
  [{ state: 'Initializing', ongoingTxnSize: 0 }, 'Initializing'],
  [{ type: 'unavailable', reason: 'timeout' }, 'cannot be read: timeout'],
])('the answer %j does not count as a subscription without transactions', async (answer, text) => {
  await expect(ask(answer)).rejects.toThrow(text);
});
