/** Reads and writes the record of the cluster: one call at a time, in the order of the changes, and until it succeeds. */
import { messageOf, refuseArgument } from '../../../modules/errors.js';
import { OVERDUE_MS } from '../../../modules/tasks/index.js';
import type { PeersContext } from './context.js';
import {
  asNextWrite,
  asReplacement,
  buildsOn,
  type ClusterState,
  emptyState,
  fateOf,
  fateWithReplace,
  formatState,
  parseState,
  withSender,
  writerOf,
} from './state.js';

/** Returns the same state if nothing changes. If it throws, only its own update rejects. */
export type Change = (state: ClusterState) => ClusterState;

export interface StateListener {
  /** The state may have changed. */
  onChange(): void;
  /** A failover or a restore is proven. `onRolledBack` follows. */
  onRestored(): void;
  /** The store has lost a write of the record, and perhaps the writes before it. Returns the state to write instead. */
  onRolledBack(stored: ClusterState | undefined, known: ClusterState): ClusterState;
}

interface Update {
  readonly change: Change;
  resolve(state: ClusterState): void;
  reject(error: unknown): void;
}

interface Loaded {
  readonly text: string | undefined;
  readonly stored: ClusterState | undefined;
}

export class StateRecord<Data> {
  readonly #updates: Update[] = [];
  #known: ClusterState | undefined;
  #firstWrite: ClusterState | undefined;
  #isRefused = false;
  /** The reads in a row that have lacked the last write. */
  #rollbacks = 0;
  #failure: string | undefined;
  /** The start of the present read and write. It is undefined between them. */
  #busySinceMs: number | undefined;

  constructor(
    private readonly context: PeersContext<Data>,
    private readonly listener: StateListener,
  ) {}

  /** The stored state. It is undefined until it is loaded, and while the store has a record that this process must not use. */
  get state(): ClusterState | undefined {
    return this.#isRefused ? undefined : this.#known;
  }

  get failure(): string | undefined {
    const { nowMs } = this.context.clock;
    const isOverdue = nowMs - (this.#busySinceMs ?? nowMs) >= OVERDUE_MS;
    return this.#failure ?? (isOverdue ? 'loadState or saveState does not answer' : undefined);
  }

  /** Resolves when the change is stored. It applies to a record that is read after this call, so it keeps what another process has written. */
  update(change: Change): Promise<ClusterState> {
    return new Promise((resolve, reject) => {
      this.#updates.push({ change, resolve, reject });
      if (this.#busySinceMs !== undefined) return;
      this.#busySinceMs = this.context.clock.nowMs;
      this.context.clock.start(() => this.#run());
    });
  }

  refresh(): Promise<ClusterState> {
    return this.update((state) => state);
  }

  async #run(): Promise<void> {
    // The changes of one synchronous run share a write, so a peer that is added and paused at once gets nothing.
    await undefined;
    while (this.#updates.length > 0) {
      this.#busySinceMs = this.context.clock.nowMs;
      // A rollback can cause the next update, so a store that keeps no write would be called without a pause.
      if (this.#rollbacks > 1) await this.context.clock.backOff(this.#rollbacks - 1);
      await this.#apply(this.#updates.splice(0));
    }
    this.#busySinceMs = undefined;
  }

  async #apply(updates: readonly Update[]): Promise<void> {
    const state = await this.#store(new Set(updates));
    this.#known = state;
    this.#isRefused = false;
    this.listener.onChange();
    for (const { resolve } of updates) resolve(state);
  }

  /** Returns the stored state with these updates. After a conflict with another node, it applies them to that node's record. */
  async #store(updates: Set<Update>): Promise<ClusterState> {
    const { store, settings, clock } = this.context;
    let attempt: ClusterState | undefined;
    for (let conflicts = 0; ; conflicts++) {
      const { text, stored } = await this.#insist('loadState', () => this.#load());
      // The response was lost, and the repeated call has found its own write.
      if (attempt !== undefined && buildsOn(stored, attempt)) return attempt;
      const state = this.#changed(stored, updates);
      if (state === stored) return state;
      if (store.replaceState === undefined) return this.#save(state, stored);
      attempt = asReplacement(state, stored, settings.now());
      if (await this.#replace(text, formatState(attempt))) return attempt;
      if (conflicts > 0) await clock.backOff(conflicts);
    }
  }

  /** Rejects and removes each update that throws. */
  #changed(stored: ClusterState | undefined, updates: Set<Update>): ClusterState {
    let state = this.#newerOf(stored);
    for (const sender of stored?.notes ?? []) state = withSender(state, sender, this.context.settings.now());
    for (const update of updates) {
      try {
        state = update.change(state);
      } catch (error) {
        updates.delete(update);
        update.reject(error);
      }
    }
    return state;
  }

  async #save(changed: ClusterState, stored: ClusterState | undefined): Promise<ClusterState> {
    const writer = writerOf(this.#firstWrite) ?? `${changed.revision}-${this.context.settings.now()}`;
    const state = asNextWrite(changed, stored, writer);
    const text = formatState(state);
    await this.#insist('saveState', () => this.context.store.saveState(text));
    this.#firstWrite ??= state;
    return state;
  }

  #replace(previous: string | undefined, text: string): Promise<boolean> {
    return this.#insist('replaceState', async () => {
      const result = await this.context.store.replaceState?.(previous, text);
      return typeof result === 'boolean' ? result : refuseArgument('its result', result, 'true or false');
    });
  }

  async #load(): Promise<Loaded> {
    const text = (await this.context.store.loadState()) ?? undefined;
    try {
      return { text, stored: parseState(text, this.context.settings.cluster) };
    } catch (error) {
      this.#isRefused = true;
      this.listener.onChange();
      throw error;
    }
  }

  #newerOf(stored: ClusterState | undefined): ClusterState {
    const known = this.#known;
    if (known === undefined) return stored ?? emptyState(this.context.settings.cluster);
    const canReplace = this.context.store.replaceState !== undefined;
    const fate = canReplace ? fateWithReplace(known, stored) : fateOf(known, stored, this.#firstWrite);
    this.#rollbacks = fate === 'kept' ? 0 : this.#rollbacks + 1;
    if (fate === 'kept') return stored ?? known;
    if (fate === 'undone') {
      this.context.clock.report('sourceRestored', 'the store has lost a write of saveState, which is repeated', {});
      this.listener.onRestored();
    }
    return this.listener.onRolledBack(stored, known);
  }

  async #insist<Value>(name: string, work: () => Promise<Value>): Promise<Value> {
    const value = await this.context.clock.insist(name, async () => {
      try {
        return await work();
      } catch (error) {
        this.#failure = `${name} has failed: ${messageOf(error)}`;
        throw error;
      }
    });
    this.#failure = undefined;
    return value;
  }
}
