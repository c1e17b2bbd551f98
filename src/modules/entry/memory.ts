/**
 * Memory for small results. They share one `ArrayBuffer`, because one for each would take as long as all other work on an entry. A
 * host that transferred that buffer to a thread would empty the other results. So results share a buffer only where the runtime
 * can forbid its transfer, as Node does for its own pool of Buffers.
 */

export const SLAB_BYTES = 32 * 1024;

type Mark = (buffer: ArrayBufferLike) => void;

interface Runtime {
  readonly process?: { getBuiltinModule(name: string): { readonly markAsUntransferable: Mark } };
}

/** Other runtimes imitate Node's function, but may throw or do nothing. So a transfer tests it. */
function findMark(): Mark | undefined {
  const probe = new ArrayBuffer(1);
  let mark: Mark | undefined;
  try {
    const found = (globalThis as Runtime).process?.getBuiltinModule('node:worker_threads').markAsUntransferable;
    found?.(probe);
    mark = found;
    structuredClone(probe, { transfer: [probe] });
  } catch {
    // Node refuses to transfer a marked buffer.
  }
  return probe.byteLength > 0 ? mark : undefined;
}

/** Undefined if results must not share a buffer. */
export const forbidTransfer = /* @__PURE__ */ findMark();

let slab = new ArrayBuffer(0);
let slabUsed = 0;

/** Returns memory for a result. Its `buffer` may be larger, and then cannot be transferred. */
export function allocate(length: number): Uint8Array {
  if (length > SLAB_BYTES / 8 || forbidTransfer === undefined) return new Uint8Array(length);
  if (slabUsed + length >= slab.byteLength) {
    slab = new ArrayBuffer(SLAB_BYTES);
    forbidTransfer(slab);
    slabUsed = 0;
  }
  slabUsed += length;
  return new Uint8Array(slab, slabUsed - length, length);
}

/** Copies bytes into memory for a result. A large one is not filled with zeros first. */
export function copyOf(bytes: Uint8Array): Uint8Array {
  if (bytes.length > SLAB_BYTES / 8) return new Uint8Array(bytes);
  const copy = allocate(bytes.length);
  copy.set(bytes);
  return copy;
}
