/**
 * A store: a folder with topics. Appends, layout commits, seals and cursor writes resolve once they are on disk, and readers see
 * them only then. So a replicated entry cannot be missing on the source after a power failure.
 */
import { checkInteger, show } from '../../modules/errors.js';
import { checkStorable, type Layout } from '../../modules/layout/index.js';
import { getOrCreate } from '../../platform/index.js';
import { checkName, refuse } from './checks.js';
import { Environment, type Tables, type TopicRow } from './environment.js';
import { recordLayout } from './layout-changes.js';
import { removeDeleted } from './removal.js';
import { LmdbTopic } from './topic.js';
import { TopicState } from './topic-state.js';

/**
 * Names a topic of an `LmdbStore`, and gives a new one its layout.
 *
 * @deprecated Use `lmdbStorage` with `openBroker`.
 */
export interface LmdbTopicOptions {
  /** The topic's name, 1 to 512 characters. */
  readonly topic: string;
  /** The cluster that the topic is on, 1 to 512 characters. It cannot change later. */
  readonly cluster: string;
  /** The layout of a new topic; ignored if the topic is stored already. */
  readonly layout?: Layout;
  /** The largest allowed entry, 1 to 2^30 bytes; default 5 MiB, as in Pulsar. It may change each time the topic is opened. */
  readonly maxEntryBytes?: number;
}

interface OpenTopic {
  readonly state: TopicState;
  readonly topic: LmdbTopic;
}

const DEFAULT_MAX_ENTRY_BYTES = 5 * 1024 * 1024;
const MOST_MAX_ENTRY_BYTES = 2 ** 30;

/**
 * Opens the store in a folder, and creates it if there is none. Rejects with `invalidArgument` if this process has the folder
 * open already, or if it contains other data or another format.
 *
 * - *A killed process or a power failure* loses no write that has resolved, provided that the disk keeps what it confirms. Any
 * other write is stored completely or not at all.
 * - *A failed commit* (a full or broken disk) stops the store, because the content of the disk is unknown: this write and all
 * later ones reject until the store is opened again. Reads continue.
 * - *A second process* may open the same folder. Both share transactions, and later reads see the writes of both. But waiting
 * reads and layout watches notice only changes by their own process, and a producer name is locked only within its process.
 * Dedup windows and cursor sessions do work across processes.
 *
 * @deprecated Use `lmdbStorage` with `openBroker`.
 */
export async function openStore(path: string): Promise<LmdbStore> {
  return new LmdbStore(await Environment.open(path));
}

/**
 * A folder with topics. Writes resolve once they are on disk.
 *
 * @deprecated Use `lmdbStorage` with `openBroker`.
 */
export class LmdbStore {
  private readonly topics = new Map<string, Promise<OpenTopic>>();
  private removing: Promise<void> | undefined;
  private closing: Promise<void> | undefined;

  /** Use `openStore` to open a store. @internal */
  constructor(private readonly environment: Environment) {
    this.remove();
  }

  /** The folder, as an absolute path. */
  get folder(): string {
    return this.environment.folder;
  }

  /**
   * Opens a topic, and creates it if it is new. All calls with the same name return the same object. Rejects with
   * `invalidArgument` for a new topic without a layout, for a topic that was stored with another cluster name, and if the topic
   * is already open with other options.
   */
  async topic(options: LmdbTopicOptions): Promise<LmdbTopic> {
    const { topic: name, cluster, maxEntryBytes = DEFAULT_MAX_ENTRY_BYTES } = options;
    checkName('topic', name);
    checkName('cluster', cluster);
    checkInteger('maxEntryBytes', maxEntryBytes, 1, MOST_MAX_ENTRY_BYTES);
    const { state, topic } = await getOrCreate(this.topics, name, () => {
      const opening = this.open(options, maxEntryBytes);
      // Forget a failed attempt, so that the next call opens the topic again.
      opening.catch(() => this.topics.delete(name));
      return opening;
    });
    checkCluster(name, state.cluster, cluster);
    if (state.maxEntryBytes !== maxEntryBytes) {
      refuse('maxEntryBytes', maxEntryBytes, `topic ${show(name)} is open with ${state.maxEntryBytes}`);
    }
    return topic;
  }

  /** Finishes submitted writes, closes the folder, and rejects pending reads. */
  close(): Promise<void> {
    this.closing ??= this.stop();
    return this.closing;
  }

  private async stop(): Promise<void> {
    await this.environment.close();
    await this.removing;
    const openings = await Promise.allSettled(this.topics.values());
    for (const opening of openings) if (opening.status === 'fulfilled') opening.value.state.wakeAll();
  }

  private async open({ topic: name, cluster, layout }: LmdbTopicOptions, maxEntryBytes: number): Promise<OpenTopic> {
    const row =
      this.environment.tables.topics.get(name) ??
      (await this.environment.transact((tables) => makeTopic(tables, name, cluster, layout)));
    checkCluster(name, row.cluster, cluster);
    const state = new TopicState(name, row, maxEntryBytes, this.environment);
    // Read the layout now, so that an unreadable record throws here and not at the first use.
    state.layout();
    return { state, topic: new LmdbTopic(state, () => this.remove()) };
  }

  /**
   * Starts a background cleanup of the entries of deleted segments. Cleanups run one at a time. A failed cleanup is resumed when
   * the store is reopened.
   */
  private remove(): void {
    const remove = () => removeDeleted(this.environment).catch(() => {});
    this.removing = this.removing === undefined ? remove() : this.removing.then(remove);
  }
}

function makeTopic(tables: Tables, name: string, cluster: string, layout: Layout | undefined): TopicRow {
  const { topics } = tables;
  const stored = topics.get(name);
  if (stored !== undefined) return stored;
  if (layout === undefined) refuse('topic', name, 'it is new, and a new topic needs a layout');
  checkStorable(layout);
  let id = 1;
  for (const { value } of topics.getRange({})) id = Math.max(id, value.id + 1);
  const row = { id, cluster };
  topics.put(name, row);
  recordLayout(tables, id, undefined, layout);
  return row;
}

function checkCluster(topic: string, stored: string, cluster: string): void {
  if (stored === cluster) return;
  refuse('cluster', cluster, `topic ${show(topic)} belongs to cluster ${show(stored)}`);
}
