import { refuseArgument } from '../errors.js';

/** Refuses the bytes of an entry, and a clone, which has lost its methods. @internal */
export function checkEntry(entry: { readonly payloadLength: number }): void {
  if (typeof entry?.payloadLength !== 'number') refuseArgument('the entry', entry, 'a result of parseEntry');
}
