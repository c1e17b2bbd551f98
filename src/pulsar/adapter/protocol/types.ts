/**
 * The interface of the client for Pulsar's binary protocol. Create one client per cluster and authentication role. Invalid
 * arguments throw `invalidArgument`; all other failures are returned as values. Producers and consumers never reconnect. Their
 * event callbacks run in the broker's order, never before the opening call has resolved and never after `close()`. Event
 * callbacks must not throw.
 */

import type { EntryBuffers } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import type { MemoryBudget } from '../../../supervisor/core/replication/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';

/** Error codes of the broker that callers may need to distinguish. */
export const SERVER_ERROR = {
  metadata: 1,
  authentication: 3,
  authorization: 4,
  /** Another consumer has the exclusive subscription, or the topic has its maximum of consumers. The message says which. */
  consumerBusy: 5,
  /** The broker does not serve the topic, even after the client has looked up the owner of the topic again. */
  serviceNotReady: 6,
  quotaHold: 7,
  quotaException: 8,
  checksum: 9,
  topicNotFound: 11,
  /** The subscription does not exist, and the namespace does not let consumers create one. */
  subscriptionNotFound: 12,
  tooManyRequests: 14,
  topicTerminated: 15,
  /** The producer name is in use, or the topic's producer limit is reached. Only the error message tells which. */
  producerBusy: 16,
  incompatibleSchema: 18,
  notAllowed: 22,
  /** Another producer has exclusive access to the topic. */
  producerFenced: 25,
} as const;

/** The TLS certificate of a client and its private key, in PEM. */
export interface ClientCertificate {
  readonly cert: string;
  readonly key: string;
}

/** Returns the current token. */
export interface TokenProvider {
  (): string | Promise<string>;
  /** Called when a cluster does not accept a token as genuine or valid, so that a provider with a cache can replace it. */
  readonly onRefused?: (token: string) => void;
}

/** The options of `createPulsarClient`. */
export interface PulsarClientOptions {
  /** Brokers show this name. With another one than the default, isthmus takes the client for an application. @internal */
  readonly clientVersion?: string;
  /** Returns the name of the other configured cluster that has this URL. No connection goes there. @internal */
  readonly otherClusterAt?: (url: string) => string | undefined;
  /**
   * One or more URLs of brokers, of a load balancer or of a Pulsar proxy, all `pulsar://host[:port]` or all `pulsar+ssl://host[:port]`. The default ports are 6650 and
   * 6651. The client tries them in turn. It also connects to brokers that these brokers name.
   */
  readonly serviceUrls: readonly string[];
  /** The one of the brokers' `advertisedListeners` whose addresses this client can reach. Default: the brokers choose. */
  readonly listenerName?: string;
  /**
   * A proxy that routes TLS connections by their server name (SNI), as `pulsar+ssl://host[:port]`. All connections go to it, and
   * only the proxy resolves the host names of `serviceUrls` and of the brokers. Needs `pulsar+ssl://` service URLs.
   */
  readonly sniProxyUrl?: string;
  /** The options for TLS, which `pulsar+ssl://` URLs use. The certificate of a broker must contain the host of its URL. */
  readonly tls?: {
    /** Returns the certificates of the trusted authorities, in PEM. Called for each connection. Default: those that Node trusts. */
    readonly ca?: string | (() => string);
    /** The name that the certificate of every broker must contain. Default: the host of its URL. */
    readonly serverName?: string;
    /** Returns the TLS client certificate for each new connection. If no token is set, the certificate is the credential. */
    readonly certificate?: () => ClientCertificate;
  };
  /**
   * Returns the token of this client. Called for each connection, and whenever the broker requests the token again. The role in
   * the token must stay the same. Without a token and a certificate, the client is anonymous.
   */
  readonly token?: TokenProvider;
  /** Time limit until the broker accepts a connection, in milliseconds; default 10,000. */
  readonly connectTimeoutMs?: number;
  /** Time limit of a request with its look-up, in milliseconds; default 30,000. */
  readonly requestTimeoutMs?: number;
  /** Milliseconds between two pings, 1..30,000; default 10,000. A connection ends if no byte arrives for twice that time. */
  readonly keepAliveMs?: number;
  /** Maximum bytes in flight per connection; default 16 MiB. Above this limit, `send` returns false. */
  readonly maxInFlightBytes?: number;
  /** The most connections to one broker on which entries are sent, 1..256; default 16. As many again may be used to read. */
  readonly connectionsPerBroker?: number;
  readonly clock?: Clock;
}

/** The position of a stored entry. Both ids are 0..2^63-1; an entry id of -1 stands before the first entry of a ledger. */
export interface EntryPosition {
  readonly ledgerId: bigint;
  readonly entryId: bigint;
}

/** The broker has refused a request. `code` is one of `SERVER_ERROR`, or another code of the broker. */
export interface BrokerRefusal {
  readonly type: 'refused';
  readonly code: number;
  readonly message: string;
}

/** Why a request has failed: a broker has refused it, or none was reachable. */
export type Refusal =
  | BrokerRefusal
  /** No broker was reachable, or none has answered in time. The request may have taken effect. */
  | { readonly type: 'unreachable'; readonly reason: string };

/** Why a producer, consumer or watch ended unexpectedly. */
export type Closed =
  /** The broker closed the producer or consumer, for example after a seal, a topic move, a full quota or revoked permissions. */
  | { readonly type: 'closedByBroker' }
  /** The broker ended the producer or watch with an error, for example because it can no longer grant exclusive access. */
  | BrokerRefusal
  | ({ readonly type: 'disconnected' } & ConnectionEnd);

/** Why a connection to a broker has ended. */
export interface ConnectionEnd {
  /**
   * Why the connection has ended:
   * - `lost`: the broker or the network closed or reset it.
   * - `silent`: no byte arrived for two keep-alive intervals, or requests kept failing. In the second case, the client may end only
   *   the producer or consumer that has sent them.
   * - `authentication`: the token was refused, could not be read, or came too late.
   * - `protocol`: an invalid frame or command was received.
   * - `closedHere`: the client was closed.
   */
  readonly cause: 'lost' | 'silent' | 'authentication' | 'protocol' | 'closedHere';
  readonly reason: string;
}

// ---- producers

/** The topic, the name and the access mode of a `Producer`. */
export interface ProducerOptions {
  /**
   * The name of the topic: `segment://...` for data, or `persistent://...` for state and locks. Never `topic://...`, because
   * the broker would create an ordinary topic that no consumer reads.
   */
  readonly topic: string;
  /**
   * The name of the producer. If another producer of the topic has this name, the broker refuses this one with error 16.
   * Default: the broker chooses a name.
   */
  readonly name?: string;
  /**
   * Whether other producers may use the topic at the same time:
   * - `shared`: yes; this is the default.
   * - `exclusive`: no. The broker refuses this producer with error 25 while there are others.
   * - `waitForExclusive`: no. This producer is opened immediately, but is ready only when the others have closed.
   * - `exclusiveWithFencing`: no. The broker closes the others.
   */
  readonly access?: 'shared' | 'exclusive' | 'waitForExclusive' | 'exclusiveWithFencing';
  /** To regain `exclusive` access after a disconnect, pass the `topicEpoch` that the previous producer was granted. */
  readonly topicEpoch?: bigint;
  /** If true, a topic that requires encryption accepts this producer. It still refuses each entry that is not encrypted. */
  readonly encrypted?: boolean;
  /** A topic that enforces its schema refuses a producer without one. If the topic lacks this schema, the broker registers it. */
  readonly schema?: TopicSchema;
  /** If true, the question of `mayHaveTransactions` is sent together with the request for the producer, which saves a round trip. */
  readonly asksForTransactions?: boolean;
  /**
   * The connection to use:
   * - `sending`: for entries; this is the default. A broker throttles publishing by pausing the whole connection.
   * - `control`: for small messages. By default, consumers use it too.
   * - `lock`: for leader locks. A broker closes a silent connection early if another client wants one of its subscriptions or
   *   producer names, so a lock must share its connection with neither.
   */
  readonly connection?: 'sending' | 'control' | 'lock';
  /** @internal If true, the client may disconnect the producer, to separate it from a topic that the broker throttles. */
  readonly isMovable?: boolean;
}

/** The answer of a broker to a send that has not failed. */
export interface SendReceipt {
  readonly sequenceId: bigint;
  /** The position of the stored entry; undefined if the broker's own deduplication treats it as a duplicate. */
  readonly at: EntryPosition | undefined;
}

/** A failed send. The broker may still store later entries, and after a persistence error (code 2) even the failed entry. */
export interface SendError {
  readonly sequenceId: bigint;
  readonly code: number;
  readonly message: string;
}

/** The callbacks of a `Producer`. */
export interface ProducerEvents {
  /** Called for each stored entry, in the order of the sends. */
  onReceipt(receipt: SendReceipt): void;
  onSendError(error: SendError): void;
  /** Called once, when a producer that waited for exclusive access gets it. */
  onReady?(topicEpoch: bigint | undefined): void;
  /** Called once, when the producer ends. Unanswered sends get no answer afterwards. */
  onClosed(closed: Closed): void;
}

/** A producer on one Pulsar topic or segment. It sends entries that are already encoded. */
export interface Producer {
  readonly name: string;
  /** The highest sequence id that the broker has stored for this producer name; -1 if there is none. */
  readonly lastSequenceId: bigint;
  /** False while the producer waits for exclusive access. */
  readonly ready: boolean;
  /** A number that the broker raises each time it grants exclusive access; undefined for shared access. */
  readonly topicEpoch: bigint | undefined;
  /** The broker's `max_message_size`, in bytes. Leave a margin: the broker may fail to store entries just below this size. */
  readonly maxMessageBytes: number;
  /** Time when the connection of this producer last received a byte, by the client's clock. */
  readonly lastHeardMs: number;
  /** @internal The same object for all producers of one connection. */
  readonly connectionKey?: object;
  /** Total size of the sends in flight on this producer's connection, in bytes. */
  readonly inFlightBytes: number;
  /**
   * Sends one entry without waiting. If it returns false, wait for `room()` before the next call. `sequenceId` is 0..2^63-1 and
   * must ascend; `messages` is the entry's `num_messages_in_batch`, at least 1. The buffers must not change until the answer
   * arrives. A closed producer sends nothing. Throws `tooLarge` above `maxMessageBytes`. Set `isMarker` for an entry that
   * consumers never get; otherwise readers wait for it while it is the last one. Set `isChunk` for a chunk; otherwise the size
   * limit of a topic applies to it.
   */
  send(sequenceId: bigint, messages: number, entry: EntryBuffers, isMarker?: boolean, isChunk?: boolean): boolean;
  /** Resolves to false if the broker says that transactions are not enabled. */
  mayHaveTransactions?(): Promise<boolean>;
  /** Resolves when `send` may be called again after it has returned false, or when the producer has closed. */
  room(): Promise<void>;
  /**
   * Closes the producer and releases its name. Unanswered entries get no answer. Resolves when the broker has answered or the
   * connection has ended.
   */
  close(): Promise<void>;
}

/** An open producer, or why there is none. */
export type OpenProducerResult = { readonly type: 'opened'; readonly producer: Producer } | Refusal;

// ---- consumers

/** The topic and the subscription of a `Consumer`, and where it starts. */
export type SubscribeOptions = {
  /** The name of the topic: `segment://...`, or `persistent://...` for an ordinary topic. A missing topic is not created. */
  readonly topic: string;
  readonly subscription: string;
  /** The connection to use: `reading` for many entries, so that they delay no requests; default `control`. */
  readonly connection?: 'control' | 'reading';
} & (
  | {
      /** A durable subscription: the broker persists its position. By default, a new one starts at the first entry. */
      readonly durable: true;
      /** If true, a new subscription starts after the last entry. */
      readonly startsAtEnd?: boolean;
      /** If true, other consumers may use the subscription at the same time; default false. */
      readonly isShared?: boolean;
      /** @internal If true, the consumer has the type Failover. */
      readonly isFailover?: boolean;
    }
  | {
      /** The consumer is a reader: the broker does not store its position. */
      readonly durable: false;
      /** The position of the first entry to read. `{ ledgerId: 0n, entryId: 0n }` is the start of the topic. */
      readonly from: EntryPosition;
      /** If true, the reader starts with the result of the last compaction; default false. */
      readonly readCompacted?: boolean;
    }
);

/**
 * The position of an entry to acknowledge. For a partly acknowledged batch, `ackSet` is a bitmap in 64-bit words, lowest bit
 * first, in which a set bit marks an unacknowledged message. Without `ackSet`, the whole entry is acknowledged.
 */
export interface AckPosition extends EntryPosition {
  readonly ackSet?: readonly bigint[];
}

/** An entry as it is stored, with its checksum if it has one. */
export interface ReceivedEntry extends AckPosition {
  /** The bytes of the entry, in memory that is never overwritten. */
  readonly bytes: Uint8Array;
}

/** The callbacks of a `Consumer`. */
export interface ConsumerEvents {
  onEntry(entry: ReceivedEntry): void;
  /** Called when all entries of a sealed segment are acknowledged, possibly more than once. */
  onEndOfTopic?(): void;
  /** Called once, when the consumer ends. */
  onClosed(closed: Closed): void;
}

/** `individual` acknowledges each given position. `cumulative` acknowledges all entries up to and including one position. */
export type AckType = 'individual' | 'cumulative';

/** A consumer on one Pulsar topic or segment. It receives whole entries. */
export interface Consumer {
  /** @internal All that the broker has sent before this time has arrived, in milliseconds since the epoch. */
  readonly confirmedAtMs?: number;
  /** Allows the broker to send this number of additional messages, 1..2^32-1. A batch of n messages counts as n. */
  flow(permits: number): void;
  /** Acknowledges entries without waiting for an answer. */
  ack(type: AckType, positions: readonly AckPosition[]): void;
  /** Acknowledges entries, and resolves when the broker has answered. A crash of the broker may still undo this. */
  ackAnswered(type: AckType, positions: readonly AckPosition[]): Promise<{ readonly type: 'answered' } | Refusal>;
  lastMessageId(): Promise<LastMessageIdResult>;
  /** Makes an entry the first unacknowledged one. The broker closes the consumer, and stores the position before it answers. @internal */
  seek?(position: EntryPosition): Promise<{ readonly type: 'answered' } | Refusal>;
  close(): Promise<void>;
}

/** The end of a topic and the acknowledged position of a subscription, or why the broker has not told them. */
export type LastMessageIdResult =
  | {
      readonly type: 'answered';
      /** The last position that consumers can read; undefined if nothing was ever written. Uncommitted entries may follow it. */
      readonly last: EntryPosition | undefined;
      /** All entries up to this position are acknowledged. An entry id of -1 is before the first entry of a ledger. */
      readonly markDelete: EntryPosition | undefined;
    }
  | Refusal;

/** An open consumer, or why there is none. */
export type SubscribeResult = { readonly type: 'subscribed'; readonly consumer: Consumer } | Refusal;

// ---- layouts and topics

/** The layout of a topic as a broker has sent it, with all segments. It may be invalid. */
export interface LayoutUpdate {
  readonly epoch: number;
  readonly segments: readonly Segment[];
}

/** The broker does not support the requested feature. */
export interface Unsupported {
  readonly type: 'unsupported';
  readonly reason: string;
}

/** The callbacks of a watch on a broker. */
export interface StreamEvents<Update> {
  /** Called for each update that the broker sends. It may send the same layout several times. */
  onUpdate(update: Update): void;
  /** Called once, when the watch ends. */
  onClosed(closed: Closed): void;
}

/** An open watch on a broker. */
export interface Session {
  close(): void;
}

/** An open watch with its first update, or why there is none. */
export type StreamResult<Update> =
  { readonly type: 'opened'; readonly session: Session; readonly first: Update } | Refusal | Unsupported;

/** An update to a namespace's list of scalable topics: a snapshot, or the added and removed topics. Names are fully qualified. */
export type TopicsUpdate =
  | { readonly type: 'snapshot'; readonly topics: readonly string[] }
  | { readonly type: 'diff'; readonly added: readonly string[]; readonly removed: readonly string[] };

// ---- schemas

/** The schema of a topic. It can be read from one broker and registered on another. */
export interface TopicSchema {
  readonly name: string;
  /** Pulsar's number for the type of the schema, for example 1 for STRING, 2 for JSON and 4 for AVRO. */
  readonly type: number;
  readonly data: Uint8Array;
  readonly properties: readonly { readonly key: string; readonly value: string }[];
}

/** The result of reading a schema. If the topic does not have it, the broker refuses with error 11. */
export type GetSchemaResult =
  { readonly type: 'found'; readonly schema: TopicSchema; readonly version: Uint8Array | undefined } | Refusal;

/** The result of registering a schema. If it is incompatible, the broker refuses it with error 18. */
export type RegisterSchemaResult = { readonly type: 'registered'; readonly version: Uint8Array } | Refusal;

// ---- the client

/** A topic on a broker for which a request keeps failing. */
export interface StuckTopic {
  readonly topic: string;
  readonly reason: string;
}

/** A client for Pulsar's binary protocol. Create one for each cluster and role, with `createPulsarClient`. */
export interface PulsarClient {
  openProducer(options: ProducerOptions, events: ProducerEvents): Promise<OpenProducerResult>;
  subscribe(options: SubscribeOptions, events: ConsumerEvents): Promise<SubscribeResult>;
  /** Returns a scalable topic's layout and reports changes. Never creates the topic: error 11 if it is missing. */
  openLayoutSession(topic: string, events: StreamEvents<LayoutUpdate>): Promise<StreamResult<LayoutUpdate>>;
  /** Returns the scalable topics of a namespace (`tenant/namespace`), and reports every change. */
  watchTopics(namespace: string, events: StreamEvents<TopicsUpdate>): Promise<StreamResult<TopicsUpdate>>;
  /** Reads a schema of a topic. `version` is the schema version of an entry; the default is the latest one. */
  getSchema(topic: string, version?: Uint8Array): Promise<GetSchemaResult>;
  /** Returns the version that this schema has in the topic, and registers the schema if the topic does not have it. */
  getOrCreateSchema(topic: string, schema: TopicSchema): Promise<RegisterSchemaResult>;
  /** Returns the size of the largest message that the brokers accept, in bytes. */
  maxMessageBytes(): Promise<{ readonly type: 'answered'; readonly bytes: number } | Refusal>;
  /** @internal Finds the broker of a topic and connects to it, in the background. That creates and loads no topic. */
  locate?(topic: string, connections: readonly ('control' | 'reading' | 'sending')[]): void;
  /** @internal A number that changes when a connection has ended, as it does when a cluster is restored. */
  lostConnections?(): number;
  /** @internal Sets the listener for the topics of which a broker has said that they take no more entries. */
  onTopicEnded?(listener: (topic: string) => void): void;
  /** @internal The topics for which a request keeps failing, also on a new connection. */
  stuckTopics?(): readonly StuckTopic[];
  /** @internal The budget on which the readers of this client draw. */
  memory?: MemoryBudget | undefined;
  /** Ends all connections immediately, with the reason `closedHere`. The client cannot be used afterwards. */
  close(): Promise<void>;
}
