import { orUndefined } from '../../../platform/index.js';
import { isEarlierRecord, resetSessionOf, TOPIC_ID } from '../../core/replication/index.js';
import type { CursorRecord, CursorStore, CursorWrite } from '../../ports/index.js';
import { claimIdOf, loadAsWritten } from '../recovery/sessions.js';
import { type StoredCheckpoint, StoredCheckpoints } from './stored-checkpoints.js';

type Changes = ReadonlyMap<number, CursorRecord | undefined>;

interface Loaded {
  readonly records: ReadonlyMap<number, CursorRecord>;
  readonly hasGoneBack: boolean;
}

/** A cursor store that notices when it has lost a write, because its cluster has gone back in time. */
export class WatchedCursors implements CursorStore {
  private readonly confirmed = new Map<number, CursorRecord>();
  private readonly checkpoints = new StoredCheckpoints();
  /** The result of the last load, which has the writes of other processes too. */
  private loaded: ReadonlyMap<number, CursorRecord> = new Map();
  /** True from a failed write until the next load. */
  private isDoubted = false;
  readonly shared: CursorStore['shared'];

  constructor(
    private readonly store: CursorStore,
    /** True for a segment that the source still has. Other processes remove the cursors of the others. */
    private readonly exists: (segmentId: number) => boolean,
    private readonly onWentBack: () => void,
  ) {
    const { shared } = store;
    this.shared = shared && {
      ...shared,
      write: (id, record) => this.watchedWrite(new Map([[id, record]]), () => shared.write(id, record)),
    };
  }

  async load(): Promise<ReadonlyMap<number, CursorRecord>> {
    return (await this.watched(() => this.store.load())).records;
  }

  async loadAsWritten(): Promise<ReadonlyMap<number, CursorRecord>> {
    return (await this.watched(() => loadAsWritten(this.store))).records;
  }

  private async watched(load: CursorStore['load']): Promise<Loaded> {
    const [before, loaded] = [[...this.confirmed], this.loaded];
    const checkpoints = this.checkpoints.all;
    const records = await load();
    // Until the first cursor of a session is stored, only its claim can show that the cursor which it has loaded is lost.
    const isKept = (id: number) => this.exists(id) || this.exists(claimIdOf(id)) || (id === TOPIC_ID && loaded.has(id));
    const isLost = ([id, record]: [number, CursorRecord]) => {
      const stored = records.get(id);
      const mayBeRemoved = record.drained || record.session < resetSessionOf(records) || !this.confirmed.has(id);
      return isKept(id) && !(stored === undefined && mayBeRemoved) && isEarlierRecord(stored, record);
    };
    const hasLostSession = ([id, { session }]: [number, CursorRecord]) =>
      isKept(id) && (records.get(id)?.session ?? session) < session;
    const hasLostCheckpoint = (one: StoredCheckpoint) => isKept(one.segmentId) && this.checkpoints.isLost(one, records);
    this.loaded = records;
    this.isDoubted = false;
    const hasGoneBack = before.some(isLost) || [...loaded].some(hasLostSession) || checkpoints.some(hasLostCheckpoint);
    if (hasGoneBack) this.onWentBack();
    return { records, hasGoneBack };
  }

  write(changes: Changes): Promise<CursorWrite> {
    return this.watchedWrite(changes, () => this.store.write(changes));
  }

  private async watchedWrite(changes: Changes, write: () => Promise<CursorWrite>): Promise<CursorWrite> {
    // The failure can come from a restore. A repeated write could then replace a cursor that the backup has brought.
    if (this.isDoubted && (await this.watched(() => this.store.load())).hasGoneBack)
      throw new Error('the cursor store was restored');
    for (const [id, record] of changes) {
      if (record === undefined) this.confirmed.delete(id);
      this.checkpoints.writes(id, record);
    }
    try {
      const result = await write();
      for (const [id, record] of changes) {
        if (record === undefined || result.type !== 'written') continue;
        this.confirmed.set(id, record);
        this.checkpoints.written(id, record);
      }
      return result;
    } catch (error) {
      // The store may have refused the write because it has lost the previous one.
      this.isDoubted = true;
      void orUndefined(() => this.load());
      throw error;
    }
  }
}
