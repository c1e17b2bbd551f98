/** The batches of a frame are views of one buffer, so a host writes them to its file without a copy. */

/** Returns the same bytes in as few views as possible. */
export function joinNeighbours(views: readonly Uint8Array[]): Uint8Array[] {
  const spans: { readonly buffer: ArrayBufferLike; readonly start: number; end: number }[] = [];
  let last: (typeof spans)[number] | undefined;
  for (const { buffer, byteOffset, length } of views) {
    if (last?.end === byteOffset && last.buffer === buffer) last.end += length;
    else {
      last = { buffer, start: byteOffset, end: byteOffset + length };
      spans.push(last);
    }
  }
  return spans.map(({ buffer, start, end }) => new Uint8Array(buffer, start, end - start));
}
