/** Node frees a large buffer only at a full garbage collection, and the next one then faults in each page. So the host reuses its buffers. */

const LEAST_BYTES = 64 * 1024;

const free: Buffer[] = [];

/** The result has at least so many bytes. */
export function takeBuffer(bytes: number): Buffer {
  const buffer = free.pop();
  if (buffer !== undefined && buffer.length >= bytes) return buffer;
  return Buffer.allocUnsafeSlow(Math.max(LEAST_BYTES, 2 ** Math.ceil(Math.log2(bytes))));
}

export function returnBuffer(buffer: Buffer): void {
  free.push(buffer);
}
