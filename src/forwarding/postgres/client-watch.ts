/** Notices a `write` that uses another connection. Its rows would commit without the progress, and again with each retry. */

const REPORT =
  'the records count as stored, but write has waited for something, and has sent no statement on its client. ' +
  'If it writes through a pool or another connection, a retry can store a record twice: use only the client that write gets. ' +
  'If write has only filtered these records, ignore this report. It comes once';

export class ClientWatch {
  #state: 'watching' | 'suspected' | 'done' = 'watching';

  /**
   * Runs a call of `write`, which resolves to the number of statements that its client has got, and then its commit. A `write` that
   * only filters its records returns within the same turn of the event loop, and no other connection can respond so soon.
   */
  async run(write: () => Promise<number>, commit: () => Promise<unknown>): Promise<void> {
    if (this.#state !== 'watching') return void (await write().then(commit));
    let hasWaited = false;
    const turn = setImmediate(() => {
      hasWaited = true;
    });
    const statements = await write().finally(() => clearImmediate(turn));
    if (statements > 0) this.#state = 'done';
    await commit();
    if (hasWaited && this.#state === 'watching') this.#state = 'suspected';
  }

  /** Returns the report if it is due. */
  take(): Error | undefined {
    if (this.#state !== 'suspected') return undefined;
    this.#state = 'done';
    return new Error(REPORT);
  }
}
