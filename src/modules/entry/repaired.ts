/**
 * The copy that fills a gap of Pulsar's own replicator. A broker that loads a topic rebuilds its deduplication from the last stored
 * entry of each producer name, and later versions also from the last source position of each cluster. A late copy would set both
 * back. So it has another producer name, and names its original in another property.
 */
import type { Entry } from './entry.js';
import { Outer, SENT_AGAIN_PROPERTY } from './fields.js';
import type { EntryBuffers } from './frame.js';
import { keyValue } from './keyvalue.js';
import type { EntryMetadata } from './metadata.js';
import { entryKey, type SourcePosition } from './position.js';
import { fieldsToRemove, withFields } from './restamp.js';
import { WireWriter } from './wire.js';

export interface RepairStamp {
  readonly replicatedFrom: string;
  readonly sourcePosition: SourcePosition;
  /** The version on the destination. */
  readonly schemaVersion?: Uint8Array | undefined;
  /** Differs for each attempt to send a chunked message. Otherwise consumers would join its chunks with those of an earlier one. */
  readonly attempt: string;
}

export function repairedCopy(entry: Entry, stamp: RepairStamp): EntryBuffers {
  const { metadata } = entry;
  const { replicatedFrom, sourcePosition, schemaVersion, attempt } = stamp;
  const chunkUuid = metadata.chunk && `${metadata.chunk.uuid}@${attempt}`;
  const added = new WireWriter();
  added.text(Outer.producerName, `${metadata.producerName}@repaired`);
  added.text(Outer.replicatedFrom, replicatedFrom);
  added.bytesField(Outer.properties, keyValue(SENT_AGAIN_PROPERTY, entryKey(sourcePosition)));
  if (schemaVersion !== undefined) added.bytesField(Outer.schemaVersion, schemaVersion);
  if (chunkUuid !== undefined) added.text(Outer.uuid, chunkUuid);
  const removed = fieldsToRemove(metadata, { ...stamp, chunkUuid }) | (1 << Outer.producerName);
  return withFields(entry, removed, added.written());
}

/**
 * The position of the original of such a copy; undefined for any other entry. A retry passes the property on, but then it is no
 * copy, or has a source position.
 */
export function repairedPosition(metadata: EntryMetadata): string | undefined {
  if (metadata.hasPosition || metadata.replicatedFrom === undefined) return undefined;
  return metadata.properties.findLast(([name]) => name === SENT_AGAIN_PROPERTY)?.[1];
}

export function isRepaired({ metadata }: Entry): boolean {
  return repairedPosition(metadata) !== undefined;
}
