/** Refuses invalid topic names and ids before they are sent to a broker. */
import { IsthmusError, show } from '../../../modules/errors.js';
import type { EntryPosition } from './types.js';

const MAX_ID = (1n << 63n) - 1n;

/**
 * Throws `invalidArgument` for an empty topic name and for `topic://` names. If a producer used such a name, the broker would
 * create an ordinary topic that no consumer reads.
 */
export function checkDataTopic(topic: string): void {
  if (topic !== '' && !topic.startsWith('topic://')) return;
  throw new IsthmusError('invalidArgument', `topic ${show(topic)}: a segment:// or persistent:// topic is needed`);
}

/** Throws `invalidArgument` for an id outside 0..2^63-1. */
export function checkId(name: string, id: bigint): void {
  if (id >= 0n && id <= MAX_ID) return;
  throw new IsthmusError('invalidArgument', `${name} is ${show(id)}: 0..2^63-1`);
}

export function checkPosition({ ledgerId, entryId }: EntryPosition): void {
  checkId('ledgerId', ledgerId);
  checkId('entryId', entryId);
}
