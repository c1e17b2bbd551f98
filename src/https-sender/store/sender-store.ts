import { IsthmusError, isRecord, messageOf, show } from '../../modules/errors.js';
import { detached, Sequence } from '../../platform/index.js';
import type { CredentialStore, Envelope, ReplaceResult, SealedRemote } from '../credentials/index.js';
import type {
  LinkCursors,
  LinkWrite,
  LinkWriteAnswer,
  RemoteRegistry,
  StoredLink,
  StoredRemote,
} from '../ports/index.js';
import { lmdbTables, memoryTables, type Tables } from './tables.js';
import { StoredTopics } from './topics.js';

interface Registry {
  readonly version: number;
  readonly remotes: readonly StoredRemote[];
  readonly links: readonly StoredLink[];
}

/**
 * Opens or creates the sender's store in `folder`, or in memory if no folder is given. A folder has a single writer: once a newer
 * process has written to it, the writes of this process are fenced. Rejects with `invalidArgument` if the folder is damaged,
 * contains other data, or has a newer format.
 */
export async function openSenderStore(folder?: string): Promise<SenderStore> {
  if (folder === undefined) return new SenderStore(memoryTables());
  const tables = await lmdbTables(folder);
  try {
    return new SenderStore(tables);
  } catch (cause) {
    await tables.close();
    throw new IsthmusError('invalidArgument', `folder ${show(folder)} is damaged: ${messageOf(cause)}`, { cause });
  }
}

/** Opens the store, and fences other processes at once. */
export async function takeSenderStore(folder: string): Promise<SenderStore> {
  const { tables } = await openSenderStore(folder);
  try {
    await tables.write(new Map());
    // Read the registry again, because the previous owner could change it until now.
    return new SenderStore(tables);
  } catch (error) {
    await tables.close();
    throw error;
  }
}

/** The topics, the registry and the cursors of a sender in one folder. `openSenderStore` returns it. */
export class SenderStore {
  readonly topics: StoredTopics;
  readonly registry: StoredRegistry;
  readonly cursors: LinkCursors;
  /** @internal */
  readonly tables: Tables;

  /** Made by `openSenderStore`. @internal */
  constructor(tables: Tables) {
    this.tables = tables;
    this.topics = new StoredTopics(tables);
    this.registry = new StoredRegistry(tables);
    this.cursors = {
      read: async (...place) => tables.get(cursorKey(...place)) as number | undefined,
      write: (...place) => this.writeCursor(...place),
      sentAhead: {
        read: (...place) => this.sentAhead(...place),
        write: (child, attachEpoch, partition, offsets) =>
          tables.write(new Map([[sentAheadKey(child, attachEpoch, partition), offsets]])),
      },
    };
  }

  /** The offsets from the cursor on whose records were sent or skipped before the last stop. @internal */
  sentAhead(...place: Parameters<LinkCursors['read']>): readonly number[] {
    const cursor = (this.tables.get(cursorKey(...place)) as number | undefined) ?? 0;
    const offsets = (this.tables.get(sentAheadKey(...place)) as readonly number[] | undefined) ?? [];
    return offsets.filter((offset) => offset >= cursor);
  }

  async close(): Promise<void> {
    await this.topics.flushed();
    await this.tables.close();
  }

  /** Stores an offset, and removes the records that no replication link of the topic needs any more. */
  private async writeCursor(child: string, attachEpoch: number, partition: number, offset: number): Promise<void> {
    const cursor = [cursorKey(child, attachEpoch, partition), offset] as const;
    const { links } = this.registry.current;
    const own = links.find((link) => link.child === child && link.attachEpoch === attachEpoch);
    const others = links.filter((link) => link !== own && link.parent === own?.parent);
    const needed = others.map((link) => {
      const stored = this.tables.get(cursorKey(link.child, link.attachEpoch, partition)) as number | undefined;
      return stored ?? link.startOffsets[partition] ?? 0;
    });
    const trimmed = own && this.topics.trimmed(own.parent, partition, Math.min(offset, ...needed));
    const changes = new Map([...(trimmed ?? []), cursor]);
    if (this.sentAhead(child, attachEpoch, partition).every((sent) => sent < offset)) {
      changes.set(sentAheadKey(child, attachEpoch, partition), undefined);
    }
    await this.tables.write(changes);
  }
}

const cursorKey = (child: string, attachEpoch: number, partition: number) =>
  `cursor/${child}/${attachEpoch}/${partition}`;
const sentAheadKey = (child: string, attachEpoch: number, partition: number) =>
  `ahead/${child}/${attachEpoch}/${partition}`;

/** The remotes and replication links in the folder of a `SenderStore`. */
export class StoredRegistry implements RemoteRegistry, CredentialStore {
  /** @internal */
  current: Registry;
  private readonly writes = new Sequence();

  constructor(private readonly tables: Tables) {
    const stored = tables.get('registry') ?? { version: 0, remotes: [], links: [] };
    if (!isRegistry(stored)) throw new Error('its list of remotes and links cannot be read');
    this.current = stored;
  }

  version(): number {
    return this.current.version;
  }

  async read(): ReturnType<RemoteRegistry['read']> {
    return this.current;
  }

  async setRemote(remote: StoredRemote): Promise<void> {
    const { name } = remote.binding;
    await this.change(({ remotes }) => ({
      remotes: [...remotes.filter(({ binding }) => binding.name !== name), remote],
    }));
  }

  async list(): Promise<readonly StoredRemote[]> {
    return this.current.remotes;
  }

  /** Re-encryptions are not counted towards the key's usage limit, which is out of reach at 10 changes per minute. */
  async replace({ binding, credentialVersion }: SealedRemote, envelope: Envelope): Promise<ReplaceResult> {
    const { type } = await this.change(({ remotes }) => {
      const old = remotes.find((remote) => remote.binding.id === binding.id);
      if (old?.credentialVersion !== credentialVersion) return 'the remote has changed';
      const next = { ...old, envelope, credentialVersion: credentialVersion + 1, revision: old.revision + 1 };
      return { remotes: remotes.map((remote) => (remote === old ? next : remote)) };
    });
    return type === 'written' ? 'replaced' : 'changed';
  }

  /** Changes all replication links, which keep their cursors. @internal */
  async changeLinks(settings: Partial<Pick<StoredLink, 'queues' | 'topic' | 'targetId'>>): Promise<void> {
    await this.change(({ links }) => ({ links: links.map((link) => ({ ...link, ...settings })) }));
  }

  async detach(child: string): Promise<void> {
    await this.change(({ links }) => ({ links: links.filter((link) => link.child !== child) }));
  }

  write(given: LinkWrite): Promise<LinkWriteAnswer> {
    const change = detached(given);
    return this.change(({ links, version }) => {
      if (change.type === 'attach') {
        const { link } = change;
        if (links.some(({ child }) => child === link.child)) return `link ${link.child} exists already`;
        return { links: [...links, { ...link, attachEpoch: version + 1 }] };
      }
      const link = links.find(({ child, attachEpoch }) => child === change.child && attachEpoch === change.attachEpoch);
      if (link === undefined) return `link ${change.child} does not exist any more`;
      const changed = this.withoutOldSkips({ ...link, ...changeOf(link, change) });
      return { links: links.map((other) => (other === link ? changed : other)) };
    });
  }

  /** Removes the skips of records before the stored cursor, which are never read again. */
  private withoutOldSkips(link: StoredLink): StoredLink {
    const cursor = (partition: number) =>
      this.tables.get(cursorKey(link.child, link.attachEpoch, partition)) as number | undefined;
    return { ...link, skips: link.skips.filter(({ partition, offset }) => offset >= (cursor(partition) ?? 0)) };
  }

  /** Applies changes one after the other. If `update` returns a string, the change is refused with it as the reason. */
  private change(update: (current: Registry) => Partial<Registry> | string): Promise<LinkWriteAnswer> {
    return this.writes.run(async (): Promise<LinkWriteAnswer> => {
      const changed = update(this.current);
      if (typeof changed === 'string') return { type: 'refused', reason: changed };
      const next = { ...this.current, ...changed, version: this.current.version + 1 };
      await this.tables.write(new Map([['registry', next]]));
      this.current = next;
      return { type: 'written' };
    });
  }
}

function isRegistry(value: unknown): value is Registry {
  if (!isRecord(value)) return false;
  return typeof value.version === 'number' && Array.isArray(value.remotes) && Array.isArray(value.links);
}

function changeOf(link: StoredLink, change: Exclude<LinkWrite, { type: 'attach' }>): Partial<StoredLink> {
  if (change.type === 'skip') return { skips: [...link.skips, change.skip] };
  return change.type === 'pause' ? { paused: true } : { paused: false, targetId: change.targetId };
}
