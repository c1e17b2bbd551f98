/** Encodings for encrypted credentials. Each value has exactly one encoded form. */

/** Decodes padded standard base64. Returns undefined for any other value. */
export function fromBase64(text: unknown): Buffer | undefined {
  if (typeof text !== 'string') return undefined;
  const bytes = Buffer.from(text, 'base64');
  return bytes.toString('base64') === text ? bytes : undefined;
}

/** Joins texts as UTF-8, each after its length in bytes as a big-endian 32-bit number, so that `ab|c` and `a|bc` differ. */
export function lengthPrefixed(...texts: readonly string[]): Buffer {
  return Buffer.concat(
    texts.flatMap((text) => {
      const bytes = Buffer.from(text);
      const length = Buffer.alloc(4);
      length.writeUInt32BE(bytes.length);
      return [length, bytes];
    }),
  );
}
