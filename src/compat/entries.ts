/** Functions of the first release that are called without codecs. In `isthmus`, they use the native checksum. */
import * as core from '../core/index.js';
import { withChecksum } from '../platform/index.js';

/** @deprecated Import it from `isthmus/core`. @hidden */
export function encodeMessage(body: Uint8Array, options: core.EncodeMessageOptions): core.EntryBuffers {
  return core.encodeMessage(body, { ...options, codecs: withChecksum(options.codecs) });
}

/** @deprecated Import it from `isthmus/core`. @hidden */
export function verifyChecksum(entry: core.Entry): 'ok' | 'absent' | 'mismatch' {
  return core.verifyChecksum(entry, withChecksum(undefined));
}
