/** The one question of consumers and refills: what of this batch is beyond that frontier? */
import { Frontier, type OriginPlace } from '../../../modules/dedup-keys/index.js';
import { isAfter } from '../../../modules/entry/index.js';
import { checkList, IsthmusError } from '../../../modules/errors.js';
import type { MessageHashes } from '../../send-queue/index.js';
import type { ClusterFormat } from '../options.js';
import type { Tag } from './tag.js';

export type Codec<Data, Message> = Pick<ClusterFormat<Data, Message>, 'decode' | 'encode'>;

/** Returns the batch itself if all its messages are new, and undefined if none is. It opens the batch only if its place leaves that open. */
export function unseenOf<Data, Message extends MessageHashes>(
  frontier: Frontier,
  place: OriginPlace,
  data: Data,
  codec: Codec<Data, Message> | undefined,
): Data | undefined {
  if (frontier.precedes(place)) return data;
  if (frontier.includes(place)) return undefined;
  const messages = decodeWith(codec, data);
  const unseen = frontier.unseen(place, messages);
  if (unseen.length === 0) return undefined;
  return unseen.length === messages.length ? data : encodeWith(codec, unseen);
}

export function decodeWith<Data, Message>(codec: Codec<Data, Message> | undefined, data: Data): readonly Message[] {
  const messages = codec?.decode === undefined ? refuse() : codec.decode(data);
  checkList('the result of decode', messages);
  return messages;
}

export function encodeWith<Data, Message>(codec: Codec<Data, Message> | undefined, messages: readonly Message[]): Data {
  return codec?.encode === undefined ? refuse() : codec.encode(messages);
}

function refuse(): never {
  const found = 'a batch must be divided, because it is known in part or does not fit';
  throw new IsthmusError('invalidArgument', `${found}: options.format must have decode and encode`);
}

/**
 * The frontier beyond which a cluster takes a copy from another cluster than its origin. A message that its origin has lost and then written past
 * would come after newer messages of its key, so lives do not count. They count for a copy whose life has begun behind an earlier life.
 */
export function refillBarOf(held: Frontier, { origin, range, position, after, follows }: Tag): Frontier {
  const isFork = follows === 'otherLife' && after.some((step) => !isAfter(position, step.position));
  return isFork ? held : Frontier.of(held.lastSteps(origin, range).map((step) => ({ origin, ...step })));
}
