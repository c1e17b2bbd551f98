/** The topics, users and settings of a target server. All fields may be changed while the server runs. */
import { IsthmusError, show } from '../../modules/errors.js';
import type { SentMessage } from './batch.js';

/** A child topic, as a target server lists it. */
export interface TargetChild {
  readonly name: string;
  readonly remote?: { readonly name: string; readonly topic: string };
}

/** A topic of a fake target server. */
export interface TargetTopic {
  /** The topic ID: 16 lower-case hex digits. Empty to emulate an old server version without topic IDs. */
  id: string;
  /** When the topic was created, in Unix seconds. */
  createdAt: number;
  /** If above 0, this topic is a read-only copy of another topic, and receives its messages with this delay in milliseconds. */
  fanoutDelayMs: number;
  /** If set, this topic only forwards messages to the given remote topic, and rejects writes from producers. */
  remote: { readonly name: string; readonly topic: string } | undefined;
  /** The JSON schema that the server shows. It is not enforced: `refuses` decides which messages are refused. */
  schema: unknown;
  children: readonly TargetChild[];
  refuses: (message: SentMessage) => boolean;
  /** The explanation for a message that `refuses` has refused, like that of a schema. Default: none. */
  explains?: ((message: SentMessage) => string) | undefined;
}

/** A user of a fake target server. */
export interface TargetUser {
  password: string;
  isAdmin: boolean;
  mayProduce: boolean;
}

/** The features and limits of a fake target server. A test may change them while the server runs. */
export interface TargetSettings {
  /** True if the server accepts batches. If false, the batch endpoint does not exist, as before server version 3.1. */
  hasBatch: boolean;
  /** True if the fake server has the endpoint that lists child topics. A child topic receives copies of its parent's messages. */
  hasListing: boolean;
  maxMessages: number;
  /** The largest request body in bytes, before and after decompression. Default: 16 MiB. Server version 3.1 has 1 MiB. */
  maxBodyBytes?: number | undefined;
  /** True if the server accepts zstd request bodies. If false, it ignores Content-Encoding, as before server version 3.2. */
  readsEncodings: boolean;
  /** True if the fake server reports topic IDs and remotes when it lists child topics, like server version 3.2 and later. */
  servesIds: boolean;
  isSecure: boolean;
  /**
   * Makes the server a cluster, with one number for each node: how many milliseconds the node takes to forward an accepted batch
   * to its topic. The nodes get the batches in turn, so a later batch can overtake an earlier one. Default: one node, no delay.
   */
  forwardDelaysMs?: readonly number[] | undefined;
}

export const DEFAULT_SETTINGS: Readonly<TargetSettings> = Object.freeze({
  hasBatch: true,
  hasListing: true,
  maxMessages: 1_000,
  readsEncodings: true,
  servesIds: true,
  isSecure: true,
});

/** Returns the settings of a topic for a fake target server: the defaults, with these changes. */
export function topicOf(name: string, change: Partial<TargetTopic> = {}): TargetTopic {
  if (!/^[A-Za-z0-9._-]{1,200}$/.test(name)) {
    throw new IsthmusError('invalidArgument', `topic ${show(name)}: it must be 1 to 200 of A-Z a-z 0-9 . _ -`);
  }
  return {
    id: '00000000000000aa',
    createdAt: 1_700_000_000,
    fanoutDelayMs: 0,
    remote: undefined,
    schema: undefined,
    children: [],
    refuses: () => false,
    ...change,
  };
}
