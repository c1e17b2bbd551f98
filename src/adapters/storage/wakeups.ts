/** Wakes the tasks that wait for a change of records. One poll serves all of them. */
import { after, deferred, getOrCreate, orAborted } from '../../platform/index.js';
import type { BrokerStorage, Clock } from '../../ports/index.js';

/** A poll reads at most this many keys in one call. */
const POLL_KEYS = 500;

export interface Waiter {
  /** Resolves when a record may differ from the given values; rejects when the signal aborts. */
  changed(values: readonly (string | undefined)[], signal: AbortSignal): Promise<void>;
  cancel(): void;
}

interface Interest {
  readonly wake: () => void;
  /** The value that the task has read; absent while it is still reading. */
  known?: { readonly value: string | undefined };
}

export class Wakeups {
  private readonly interests = new Map<string, Set<Interest>>();
  private cancelPoll: (() => void) | undefined;

  constructor(
    private readonly storage: BrokerStorage,
    private readonly clock: Clock,
    private readonly pollMs: number,
  ) {
    storage.watch?.((key) => this.wake(key));
  }

  wake(key: string): void {
    for (const { wake } of this.interests.get(key) ?? []) wake();
  }

  register(keys: readonly string[]): Waiter {
    const woken = deferred<void>();
    const own = keys.map((key) => ({ key, interest: { wake: woken.resolve } as Interest }));
    for (const { key, interest } of own) getOrCreate(this.interests, key, () => new Set()).add(interest);
    return {
      changed: (values, signal) => {
        for (const [i, { interest }] of own.entries()) interest.known = { value: values[i] };
        this.schedule();
        return orAborted(woken.promise, signal);
      },
      cancel: () => {
        for (const { key, interest } of own) {
          const others = this.interests.get(key);
          if (others?.delete(interest) && others.size === 0) this.interests.delete(key);
        }
        if (this.interests.size > 0) return;
        this.cancelPoll?.();
        this.cancelPoll = undefined;
      },
    };
  }

  private schedule(): void {
    if (this.cancelPoll !== undefined || this.interests.size === 0) return;
    const cancel = after(this.clock, this.pollMs, async () => {
      await this.poll();
      if (this.cancelPoll === cancel) this.cancelPoll = undefined;
      this.schedule();
    });
    this.cancelPoll = cancel;
  }

  private async poll(): Promise<void> {
    const all = [...this.interests.keys()];
    for (let from = 0; from < all.length; from += POLL_KEYS) {
      const keys = all.slice(from, from + POLL_KEYS);
      try {
        const values = await this.storage.get(keys);
        for (const [i, key] of keys.entries()) {
          for (const { known, wake } of this.interests.get(key) ?? []) if (known && known.value !== values[i]) wake();
        }
      } catch {
        // The woken tasks read again, so each of them gets the error of the storage.
        for (const key of keys) this.wake(key);
      }
    }
  }
}
