/** Reads and writes stored entries in Pulsar's wire format, opens batches, and adds the source position to a copy. */
export * from './batch.js';
export * from './codec.js';
export { type Crc32c, crc32c, shiftCrc } from './crc32c.js';
export * from './encode.js';
export * from './entry.js';
export {
  Inner,
  isPositionName,
  MOVED_POSITION_PROPERTY,
  Outer,
  PARTITION_PROPERTY,
  SENT_AGAIN_PROPERTY,
  SOURCE_POSITION_PROPERTY,
} from './fields.js';
export { type EntryBuffers, joinBuffers } from './frame.js';
export * from './messages.js';
export {
  type ChunkInfo,
  type CompressionType,
  compressionCode,
  type EncryptionKey,
  type EntryMetadata,
  type Stamp,
} from './metadata.js';
export * from './order.js';
export { entryKey, formatSourcePosition, parseSourcePosition, type SourcePosition } from './position.js';
export { restamp } from './restamp.js';
export type { RestampOptions } from './stamp.js';
export { BYTES, readUint32, VARINT, WireReader, WireWriter, writeUint32 } from './wire.js';

// The following exports are for other folders of the core, not for users of the package.

/** @internal */
export { checkEntry } from './checks.js';
/** @internal */
export { withoutCompactedOut } from './compacted.js';
/** @internal */
export { beginHead, endEntry, frameEntry } from './frame.js';
/** @internal */
export { keyValue, readKeyValue } from './keyvalue.js';
/** @internal */
export { allocate, copyOf } from './memory.js';
/** @internal */
export { checkPosition, copyPosition, LAST_ID } from './position.js';
/** @internal */
export { isRepaired, repairedCopy, repairedPosition } from './repaired.js';
/** @internal */
export { fieldsToRemove, isRemoved, withProducerName } from './restamp.js';
/** @internal */
export { copiedUuid, writeStamp } from './stamp.js';
