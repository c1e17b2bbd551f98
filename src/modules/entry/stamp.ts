/**
 * Writes the fields that a replicator adds to each entry: `replicated_from`, the source position, and a translated schema
 * version. From one entry to the next, usually only the digits of the position change. So the bytes before them are cached.
 */
import { checkBytes, checkInteger, IsthmusError, show } from '../errors.js';
import { MOVED_POSITION_PROPERTY, Outer, SENT_AGAIN_PROPERTY, SOURCE_POSITION_PROPERTY } from './fields.js';
import { keyValue } from './keyvalue.js';
import { type SourcePosition, writePosition } from './position.js';
import { WireWriter } from './wire.js';

/** The fields that replication writes into the metadata of a copy. */
export interface RestampOptions {
  /** The source cluster's name. Must not be empty. */
  readonly replicatedFrom: string;
  /** The entry's position in its source segment. */
  readonly sourcePosition: SourcePosition | string;
  /** The version of the schema on the remote. If undefined, the entry keeps the version of the source. */
  readonly schemaVersion?: Uint8Array | undefined;
  /** Overwrites `entry_hash_min` and `entry_hash_max` of an unbatched message with this bucket hash, 0..0xFFFF, if given. */
  readonly bucketHash?: number | undefined;
  /** Removes the transaction id, which only the source cluster knows. Default: true. */
  readonly removeTransaction?: boolean | undefined;
  /** Adds a property that marks the copy as resent to fill a gap on the remote. Default: false. */
  readonly isSentAgain?: boolean | undefined;
  /** Replaces the uuid of a chunk. @internal */
  readonly chunkUuid?: string | undefined;
  /** Writes the position into `MOVED_POSITION_PROPERTY`. @internal */
  readonly usesMovedPosition?: boolean | undefined;
}

const SENT_AGAIN = /* @__PURE__ */ Uint8Array.from(/* @__PURE__ */ keyValue(SENT_AGAIN_PROPERTY, 'true'));

/** Cached prefixes of the encoded replication metadata, indexed by the length of the position string that follows them. */
let templates: (Uint8Array | undefined)[] = [];
let templateName: string | undefined;
let templateProperty = SOURCE_POSITION_PROPERTY;
const digits = new Uint8Array(48);

/**
 * Appends the metadata fields that replication adds to an entry, such as `replicated_from`, with `position` as the source
 * position. Throws `invalidArgument` or `invalidPosition`.
 * @internal
 */
export function writeStamp(stamp: WireWriter, options: RestampOptions, position: SourcePosition | string): void {
  const { replicatedFrom, schemaVersion, bucketHash, isSentAgain, chunkUuid } = options;
  const property = options.usesMovedPosition ? MOVED_POSITION_PROPERTY : SOURCE_POSITION_PROPERTY;
  if (templateName === undefined || replicatedFrom !== templateName || property !== templateProperty) {
    if (typeof replicatedFrom !== 'string' || replicatedFrom === '') {
      throw new IsthmusError(
        'invalidArgument',
        `replicatedFrom is ${show(replicatedFrom)}: must be the name of a cluster`,
      );
    }
    templates = [];
    templateName = replicatedFrom;
    templateProperty = property;
  }
  const length = writePosition(digits, position);
  stamp.raw(templates[length] ?? buildTemplate(replicatedFrom, length));
  stamp.copy(digits, 0, length);
  if (schemaVersion !== undefined) {
    checkBytes('schemaVersion', schemaVersion);
    stamp.bytesField(Outer.schemaVersion, schemaVersion);
  }
  if (bucketHash !== undefined) {
    stamp.uint32(Outer.stampMin, checkInteger('bucketHash', bucketHash, 0, 0xffff));
    stamp.uint32(Outer.stampMax, bucketHash);
  }
  if (isSentAgain === true) stamp.bytesField(Outer.properties, SENT_AGAIN);
  if (chunkUuid !== undefined) stamp.text(Outer.uuid, chunkUuid);
}

/**
 * The uuid of the copies of a chunked message. A producer makes a uuid from its name and a sequence id, which repeat in each
 * partition and on each cluster. Consumers would join the chunks of different messages that meet in one segment. @internal
 */
export function copiedUuid(uuid: string, sourceCluster: string, sourceSegmentId: number): string {
  return `${uuid}@${sourceCluster}/${sourceSegmentId}`;
}

function buildTemplate(replicatedFrom: string, length: number): Uint8Array {
  const fields = new WireWriter();
  fields.text(Outer.replicatedFrom, replicatedFrom);
  fields.bytesField(Outer.properties, keyValue(templateProperty, digits.subarray(0, length)));
  const built = fields.written().slice(0, -length);
  templates[length] = built;
  return built;
}
