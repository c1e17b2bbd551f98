/**
 * The commands of Pulsar's binary protocol (version 21) that isthmus uses, with only the fields that it needs. Pulsar's enums are
 * `int32` here: the bytes are the same, and unknown values are kept.
 */
import { binary, bool, int32, int64, message, optional, repeated, required, text, uint32, uint64 } from './protobuf.js';

// ---- connection

const featureFlags = message({
  supportsAuthRefresh: optional(1, bool),
  supportsScalableTopics: optional(8, bool),
});

const connect = message({
  clientVersion: required(1, text),
  authData: optional(3, binary),
  protocolVersion: optional(4, int32),
  authMethodName: optional(5, text),
  proxyToBrokerUrl: optional(6, text),
  featureFlags: optional(10, featureFlags),
});

const connected = message({
  serverVersion: required(1, text),
  protocolVersion: optional(2, int32),
  maxMessageSize: optional(3, int32),
  featureFlags: optional(4, featureFlags),
});

const authResponse = message({
  clientVersion: optional(1, text),
  response: optional(2, message({ authMethodName: optional(1, text), authData: optional(2, binary) })),
  protocolVersion: optional(3, int32),
});

const success = message({ requestId: required(1, uint64) });

const error = message({
  requestId: required(1, uint64),
  error: required(2, int32),
  message: required(3, text),
});

const lookup = message({
  topic: required(1, text),
  requestId: required(2, uint64),
  authoritative: optional(3, bool),
  advertisedListenerName: optional(7, text),
});

const lookupResponse = message({
  brokerServiceUrl: optional(1, text),
  brokerServiceUrlTls: optional(2, text),
  /** Look-up result: 0 = redirect, 1 = connect, 2 = failed. */
  response: optional(3, int32),
  requestId: required(4, uint64),
  authoritative: optional(5, bool),
  error: optional(6, int32),
  message: optional(7, text),
  proxyThroughServiceUrl: optional(8, bool),
});

const schema = message({
  name: required(1, text),
  schemaData: required(3, binary),
  type: required(4, int32),
  properties: repeated(5, message({ key: required(1, text), value: required(2, text) })),
});

// ---- producers

const producer = message({
  topic: required(1, text),
  producerId: required(2, uint64),
  requestId: required(3, uint64),
  producerName: optional(4, text),
  encrypted: optional(5, bool),
  schema: optional(7, schema),
  userProvidedProducerName: optional(9, bool),
  /** Access mode: 0 = shared, 1 = exclusive, 2 = wait for exclusive access. */
  producerAccessMode: optional(10, int32),
  topicEpoch: optional(11, uint64),
});

const producerSuccess = message({
  requestId: required(1, uint64),
  producerName: required(2, text),
  /** The last sequence id that the broker has stored for this producer name; default -1 (none). */
  lastSequenceId: optional(3, int64),
  topicEpoch: optional(5, uint64),
  /** False while the producer waits for exclusive access; default true. */
  producerReady: optional(6, bool),
});

/** The SEND command. The entry's bytes follow it in the same frame. */
const send = message({
  producerId: required(1, uint64),
  sequenceId: required(2, uint64),
  numMessages: optional(3, int32),
  isChunk: optional(7, bool),
  marker: optional(8, bool),
});

/** Pulsar's type is `uint64`, but the numbers are signed: an entry id of -1 is sent as 2^64-1. */
const messageId = message({
  ledgerId: required(1, int64),
  entryId: required(2, int64),
  /** For a batch: one bit for each message, set while the message is not acknowledged. The lowest bit is the first message. */
  ackSet: repeated(5, int64),
});

const sendReceipt = message({
  producerId: required(1, uint64),
  sequenceId: required(2, uint64),
  messageId: optional(3, messageId),
});

const sendError = message({
  producerId: required(1, uint64),
  sequenceId: required(2, uint64),
  error: required(3, int32),
  message: required(4, text),
});

const closeProducer = message({ producerId: required(1, uint64), requestId: required(2, uint64) });

// ---- consumers

const subscribe = message({
  topic: required(1, text),
  subscription: required(2, text),
  /** Subscription type: 0 = exclusive, 1 = shared. */
  subType: required(3, int32),
  consumerId: required(4, uint64),
  requestId: required(5, uint64),
  durable: optional(8, bool),
  startMessageId: optional(9, messageId),
  readCompacted: optional(11, bool),
  schema: optional(12, schema),
  /** Initial position of the subscription: 0 = latest, 1 = earliest. */
  initialPosition: optional(13, int32),
  forceTopicCreation: optional(15, bool),
});

const flow = message({ consumerId: required(1, uint64), messagePermits: required(2, uint32) });

/** The MESSAGE command. The entry's bytes follow it in the same frame. */
const entryMessage = message({
  consumerId: required(1, uint64),
  messageId: required(2, messageId),
  /** One bit per message of the batch, set if the message is unacknowledged. Absent if all are unacknowledged. */
  ackSet: repeated(4, int64),
});

const ack = message({
  consumerId: required(1, uint64),
  /** Acknowledgement type: 0 = individual, 1 = cumulative. */
  ackType: required(2, int32),
  messageId: repeated(3, messageId),
  requestId: optional(8, uint64),
});

const ackResponse = message({
  consumerId: required(1, uint64),
  error: optional(4, int32),
  message: optional(5, text),
  requestId: optional(6, uint64),
});

const reachedEndOfTopic = message({ consumerId: required(1, uint64) });

const seek = message({
  consumerId: required(1, uint64),
  requestId: required(2, uint64),
  messageId: required(3, messageId),
});
const getLastMessageId = message({ consumerId: required(1, uint64), requestId: required(2, uint64) });

const lastMessageId = message({
  lastMessageId: required(1, messageId),
  requestId: required(2, uint64),
  consumerMarkDeletePosition: optional(3, messageId),
});

const closeConsumer = message({ consumerId: required(1, uint64), requestId: required(2, uint64) });

// ---- schemas

const getSchema = message({
  requestId: required(1, uint64),
  topic: required(2, text),
  schemaVersion: optional(3, binary),
});

const getSchemaResponse = message({
  requestId: required(1, uint64),
  errorCode: optional(2, int32),
  errorMessage: optional(3, text),
  schema: optional(4, schema),
  schemaVersion: optional(5, binary),
});

const getOrCreateSchema = message({
  requestId: required(1, uint64),
  topic: required(2, text),
  schema: required(3, schema),
});

const getOrCreateSchemaResponse = message({
  requestId: required(1, uint64),
  errorCode: optional(2, int32),
  errorMessage: optional(3, text),
  schemaVersion: optional(4, binary),
});

// ---- scalable topics

const layoutLookup = message({
  sessionId: required(1, uint64),
  topic: required(2, text),
  /** Whether the broker creates the topic if it does not exist; default true. */
  createIfMissing: optional(3, bool),
});

const layoutSegment = message({
  segmentId: required(1, uint64),
  hashStart: required(2, uint32),
  hashEnd: required(3, uint32),
  /** Segment state: 0 = active, 1 = sealed. */
  state: required(4, int32),
  parentIds: repeated(5, uint64),
  childIds: repeated(6, uint64),
  createdAtEpoch: required(7, uint64),
  sealedAtEpoch: optional(8, uint64),
  createdAtMs: required(9, uint64),
  sealedAtMs: optional(10, uint64),
  legacyTopicName: optional(11, text),
  entryBucketSplits: repeated(12, uint32),
});

export type LayoutSegment = ReturnType<typeof layoutSegment.read>;

const layoutUpdate = message({
  sessionId: required(1, uint64),
  dag: optional(2, message({ epoch: required(1, uint64), segments: repeated(2, layoutSegment) })),
  error: optional(3, int32),
  message: optional(4, text),
});

const watchTopicsUpdate = message({
  watchId: required(1, uint64),
  snapshot: optional(2, message({ topics: repeated(1, text) })),
  diff: optional(3, message({ added: repeated(1, text), removed: repeated(2, text) })),
  error: optional(4, int32),
  message: optional(5, text),
});

/** Asks whether this broker serves a coordinator of transactions. With `scalable`, that changes nothing on the broker. */
const findCoordinator = message({
  requestId: required(1, uint64),
  coordinatorId: required(2, uint64),
  scalable: optional(3, bool),
});

/** The envelope of all commands. It has one field per command type, and the field number equals the type number. */
export const COMMANDS = {
  type: required(1, int32),
  connect: optional(2, connect),
  connected: optional(3, connected),
  subscribe: optional(4, subscribe),
  producer: optional(5, producer),
  send: optional(6, send),
  sendReceipt: optional(7, sendReceipt),
  sendError: optional(8, sendError),
  message: optional(9, entryMessage),
  ack: optional(10, ack),
  flow: optional(11, flow),
  success: optional(13, success),
  error: optional(14, error),
  closeProducer: optional(15, closeProducer),
  closeConsumer: optional(16, closeConsumer),
  producerSuccess: optional(17, producerSuccess),
  ping: optional(18, message({})),
  pong: optional(19, message({})),
  lookup: optional(23, lookup),
  lookupResponse: optional(24, lookupResponse),
  reachedEndOfTopic: optional(27, reachedEndOfTopic),
  seek: optional(28, seek),
  getLastMessageId: optional(29, getLastMessageId),
  lastMessageId: optional(30, lastMessageId),
  getSchema: optional(34, getSchema),
  getSchemaResponse: optional(35, getSchemaResponse),
  authChallenge: optional(36, message({})),
  authResponse: optional(37, authResponse),
  ackResponse: optional(38, ackResponse),
  getOrCreateSchema: optional(39, getOrCreateSchema),
  getOrCreateSchemaResponse: optional(40, getOrCreateSchemaResponse),
  findCoordinator: optional(62, findCoordinator),
  findCoordinatorResponse: optional(63, message({ requestId: required(1, uint64) })),
  layoutLookup: optional(70, layoutLookup),
  layoutUpdate: optional(71, layoutUpdate),
  layoutClose: optional(72, message({ sessionId: required(1, uint64) })),
  watchTopics: optional(76, message({ watchId: required(1, uint64), namespace: required(2, text) })),
  watchTopicsUpdate: optional(77, watchTopicsUpdate),
  watchTopicsClose: optional(78, message({ watchId: required(1, uint64) })),
};
