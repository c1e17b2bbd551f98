/** The states of a pair. Each change of the state passes `checkedStep`. */
import type { MessageHashes } from '../../send-queue/index.js';
import { assert } from '../assert.js';
import type { Urgency } from '../store-access.js';
import type { DirectSend } from './direct-send.js';
import type { OpenLoop } from './open-loop.js';

export type PairState<Data, Message extends MessageHashes> =
  /** Its records are all that is known about the topic, and the peer has confirmed them. */
  | { readonly type: 'parked' }
  /** It waits for a turn. With `needsLoop`, its records can be wrong or outdated, and nothing is sent or saved from them. */
  | { readonly type: 'queued'; readonly urgency: Urgency; readonly needsLoop: boolean }
  /** It sends from its records, and keeps them current. */
  | { readonly type: 'sending'; readonly urgency: Urgency; readonly turn: DirectSend<Data, Message> }
  /** The loop has taken over the records, and only the loop writes the progress. */
  | { readonly type: 'looping'; readonly urgency: Urgency; readonly turn: OpenLoop<Data, Message> }
  /** The topic is gone, the peer has left, or its rule has changed. */
  | { readonly type: 'closed' };

export const PARKED = { type: 'parked' } as const;

type Type = PairState<unknown, MessageHashes>['type'];

/** A pair begins as `queued`. A state follows itself when its urgency rises. */
const NEXT: Readonly<Record<Type, readonly Type[]>> = {
  parked: ['queued', 'closed'],
  queued: ['queued', 'parked', 'sending', 'looping', 'closed'],
  sending: ['sending', 'parked', 'looping', 'queued', 'closed'],
  looping: ['looping', 'parked', 'queued', 'closed'],
  closed: [],
};

/** `isTrusted` is false while the peer refuses the topic, or can have lost copies. */
export function checkedStep<Data, Message extends MessageHashes>(
  before: PairState<Data, Message>,
  after: PairState<Data, Message>,
  isTrusted: boolean,
): PairState<Data, Message> {
  assert(NEXT[before.type].includes(after.type), `a pair that is ${before.type} cannot become ${after.type}`);
  assert(isTrusted || !reliesOnRecords(after), 'only a loop can end a doubt or a refusal');
  return after;
}

/** Only in these states does a pair have an alarm, get checks, and save its progress without a loop. */
export function reliesOnRecords<Data, Message extends MessageHashes>(state: PairState<Data, Message>): boolean {
  return state.type === 'parked' || state.type === 'sending' || (state.type === 'queued' && !state.needsLoop);
}
