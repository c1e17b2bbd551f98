/**
 * The interface of compression codecs, and a function that decompresses payloads. It checks the declared size before it
 * decompresses, and the actual size afterwards.
 */
import { IsthmusError, messageOf, show } from '../errors.js';
import type { Crc32c } from './crc32c.js';
import type { CompressionType } from './metadata.js';

/** A synchronous codec for one compression format. On corrupt input, it may throw an error of any type. */
export interface Codec {
  /** The package that implements the codec, named in error messages. */
  readonly provider: string;
  compress(input: Uint8Array): Uint8Array;
  /**
   * Decompresses to `declaredSize` bytes. If no size is declared, the result may have up to `limit` bytes. Must not allocate more
   * memory than `declaredSize` or the size stated in the compressed data's header, whichever is larger.
   */
  decompress(input: Uint8Array, declaredSize: number | undefined, limit: number): Uint8Array;
  /** The default codecs carry the checksum too, so that it stays with a host that spreads or picks them. @internal */
  readonly crc32c?: Crc32c;
}

/**
 * The available codecs. If a batch has to be opened and its codec is missing, the replicator holds the batch, which blocks the
 * later entries of the segment.
 */
export interface Codecs {
  readonly lz4?: Codec;
  readonly zlib?: Codec;
  readonly zstd?: Codec;
  readonly snappy?: Codec;
  /**
   * Computes the CRC32C of `bytes`, continuing from the unsigned CRC `previous` of the bytes before them. Without it, large entries
   * are checked in JavaScript, which takes six times as long as native code. The codecs of `defaultCodecs()` bring their own.
   */
  readonly crc32c?: Crc32c;
}

/** The checksum that a host has injected, if any. Throws `invalidArgument` unless it is a function. */
export function crc32cOf(codecs: Codecs | undefined): Crc32c | undefined {
  const { crc32c, zlib, lz4, zstd, snappy } = codecs ?? {};
  if (crc32c === undefined) return zlib?.crc32c ?? lz4?.crc32c ?? zstd?.crc32c ?? snappy?.crc32c;
  if (typeof crc32c === 'function') return crc32c;
  throw new IsthmusError('invalidArgument', `codecs.crc32c is ${show(crc32c)}: must be a function`);
}

/** Limits on the memory that opening one entry may take. */
export interface DecodeLimits {
  /** Limit for a payload after decompression, in bytes. Default: 64 MiB. */
  readonly maxUncompressedBytes?: number;
  /** Limit for the number of messages in a batch. Default: 500,000. */
  readonly maxMessages?: number;
}

export const DEFAULT_MAX_MESSAGES = 500_000;

export const DEFAULT_MAX_UNCOMPRESSED_BYTES = 64 * 1024 * 1024;

/** The package that each default codec needs. Node itself has the other two. */
const PACKAGES = { lz4: 'lz4-napi', zlib: undefined, zstd: undefined, snappy: 'snappy' };

/** Returns the codec for a compression type. Throws `codecUnavailable` with the package to install. */
export function codecFor(compression: Exclude<CompressionType, 'none'>, codecs: Codecs): Codec {
  if (typeof compression === 'number') {
    throw new IsthmusError('codecUnavailable', `compression type ${compression} is unknown: supported are 0..4`);
  }
  const codec = codecs[compression];
  if (codec === undefined) {
    if (!Object.hasOwn(PACKAGES, compression)) {
      const names = 'use none, lz4, zlib, zstd or snappy';
      throw new IsthmusError('codecUnavailable', `compression ${show(compression)} is unknown: ${names}`);
    }
    const advice = 'pass it in `codecs`, for example from `defaultCodecs()`';
    const name = PACKAGES[compression];
    const needs =
      name && `, which needs the package ${name}. If your program is a bundle, install that package beside it`;
    throw new IsthmusError('codecUnavailable', `no codec for ${compression}: ${advice}${needs ?? ''}`);
  }
  return codec;
}

/** Compresses a payload. Throws `codecUnavailable` if the codec is missing or fails, so that the entry is held. */
export function compressPayload(payload: Uint8Array, compression: CompressionType, codecs: Codecs): Uint8Array {
  if (compression === 'none') return payload;
  const codec = codecFor(compression, codecs);
  try {
    return codec.compress(payload);
  } catch (cause) {
    const what = `the codec ${compression} (${codec.provider}) cannot compress ${payload.length} bytes`;
    throw new IsthmusError('codecUnavailable', `${what}: ${messageOf(cause)}`, { cause });
  }
}

/**
 * Decompresses a payload. Checks the declared size against the limit before it allocates memory, and the result against
 * the declared size. Throws `undecodableBatch` or `codecUnavailable`.
 */
export function decompressPayload(
  payload: Uint8Array,
  compression: CompressionType,
  declaredSize: number | undefined,
  codecs: Codecs,
  limits: DecodeLimits = {},
): Uint8Array {
  const limit = limits.maxUncompressedBytes ?? DEFAULT_MAX_UNCOMPRESSED_BYTES;
  if (!(limit >= 0)) {
    throw new IsthmusError(
      'invalidArgument',
      `maxUncompressedBytes is ${show(limit)}: must be a number of bytes, 0 or more`,
    );
  }
  if ((declaredSize ?? 0) > limit) refuse(`declares ${declaredSize} bytes uncompressed; the limit is ${limit}`);
  let output = payload;
  if (compression !== 'none') {
    const codec = codecFor(compression, codecs);
    try {
      output = codec.decompress(payload, declaredSize, limit);
    } catch (cause) {
      if (cause instanceof IsthmusError) throw cause;
      refuse(`does not decompress as ${compression} (${codec.provider}: ${messageOf(cause)})`, cause);
    }
  }
  if (output.length > limit) refuse(`has ${output.length} bytes uncompressed; the limit is ${limit}`);
  if (declaredSize !== undefined && output.length !== declaredSize) {
    refuse(`declares ${declaredSize} bytes uncompressed, but has ${output.length}`);
  }
  return output;
}

export function refuse(rule: string, cause?: unknown): never {
  throw new IsthmusError('undecodableBatch', `the payload ${rule}`, { cause });
}
