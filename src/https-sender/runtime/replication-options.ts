import type { Codecs, Message } from '../../modules/entry/index.js';
import type { TopicRecord } from '../store/index.js';

/** How the messages of a replicated topic become the records of a sender. */
export interface SenderReplicationOptions {
  /** A name for the source topic, 1 to 500 characters. The folder keeps the progress under it, so each topic needs its own. */
  readonly source: string;
  /** The target's name in the replicator's status, and for messages that list their destinations; default `narad`. */
  readonly cluster?: string;
  /**
   * Makes the record for a message; undefined leaves the message out. If it throws, the replicator holds the entry. Default: the
   * payload, with the message's key or else its ordering key. The default holds a message that has properties, a delay, an event
   * time, a schema or two different keys.
   */
  readonly toRecord?: (
    message: Message & {
      /** When a delayed message is due, in milliseconds since the epoch. The sender sends its record at once. */
      readonly deliverAtMs?: number;
      /** The version of the message's schema on the source cluster. */
      readonly schemaVersion?: Uint8Array;
      /** The id of the message's schema in an external registry. */
      readonly schemaId?: Uint8Array;
    },
  ) => TopicRecord | undefined;
  /** While the folder has this many unsent records, it takes no more, and messages stay in the source topic; default 100,000. */
  readonly maxUnsent?: number;
  /** The codecs that open compressed entries. Default: those of `defaultCodecs`. */
  readonly codecs?: Codecs;
}
