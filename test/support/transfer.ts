/** Transfers the buffer of these bytes, as a host does that gives them to a thread. Node refuses that for a pool. */
export function tryTransfer({ buffer }: Uint8Array): void {
  try {
    structuredClone(buffer, { transfer: [buffer as ArrayBuffer] });
  } catch (error) {
    if ((error as Error).name !== 'DataCloneError') throw error;
  }
}
