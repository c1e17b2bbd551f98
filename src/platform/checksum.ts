/** CRC32C in native code, which is six times as fast as JavaScript for large entries. */
import { type Codec, type Codecs, type Crc32c, crc32c, crc32cOf } from '../modules/entry/index.js';
import { loadPackage } from './modules.js';

let loaded: { readonly crc32c: Crc32c } | undefined;

/** Loads the package at its first call. Without the package, it computes the same in JavaScript. */
export const nativeCrc32c: Crc32c = (bytes, previous) => {
  loaded ??= load();
  return loaded.crc32c(bytes, previous);
};

function load(): { readonly crc32c: Crc32c } {
  try {
    return loadPackage<typeof import('@node-rs/crc32')>('@node-rs/crc32');
  } catch {
    return { crc32c: (bytes, previous) => crc32c(bytes, 0, bytes.length, previous) };
  }
}

const ONLY_CHECKSUM: Codecs = { crc32c: nativeCrc32c };

/** The same codecs with a checksum: their own, or else the native one. Codecs that the host adds later still count. */
export function withChecksum(codecs: Codecs | undefined): Codecs {
  if (!codecs) return ONLY_CHECKSUM;
  if (crc32cOf(codecs) !== undefined) return codecs;
  return new WithChecksum(codecs) as Codecs;
}

class WithChecksum {
  readonly crc32c = nativeCrc32c;

  constructor(private readonly given: Codecs) {}

  get lz4(): Codec | undefined {
    return this.given.lz4;
  }

  get zlib(): Codec | undefined {
    return this.given.zlib;
  }

  get zstd(): Codec | undefined {
    return this.given.zstd;
  }

  get snappy(): Codec | undefined {
    return this.given.snappy;
  }
}
