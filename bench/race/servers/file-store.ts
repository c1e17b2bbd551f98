/** A folder with one file for each topic. The store cannot join the calls for several topics, so it leaves `topicsAtOnce` at its default. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterStore, StoreChanges, StoredBatch, TopicReads, TopicWork, TopicWrites } from 'isthmus/replication';
import { type Batch, bytesOf } from './batch.js';
import type { BatchAccess } from './batch-access.js';
import { ChangeLog } from './change-log.js';
import { lastPositionOf, positionAt, runOf, slicesAfter } from './runs.js';
import { type Changes, TopicFile } from './topic-file.js';

export class FileStore implements ClusterStore<Batch> {
  readonly files = new Map<string, TopicFile>();
  readonly #cluster: string;
  readonly #folder: string;
  readonly #access: BatchAccess;
  readonly #hidden = new Set<string>();
  readonly #changeLog = new ChangeLog();
  readonly #locks = new Map<string, Promise<unknown>>();
  #state: string | undefined;

  constructor(cluster: string, folder: string, access: BatchAccess) {
    this.#cluster = cluster;
    this.#folder = folder;
    this.#access = access;
    mkdirSync(folder);
  }

  /** Hides a topic from the replication while its backlog is written. */
  hide(name: string): void {
    this.#hidden.add(name);
  }

  show(name: string): void {
    this.#hidden.delete(name);
    this.#changeLog.add(name);
  }

  async listTopics(): Promise<readonly string[]> {
    return [...this.files.keys()].filter((name) => !this.#hidden.has(name) && this.files.get(name)?.facts?.exists);
  }

  async changes(since: string | undefined): Promise<StoreChanges> {
    return this.#changeLog.since(since);
  }

  topic(name: string): TopicReads<Batch> {
    const file = () => this.files.get(name);
    return {
      facts: async () => file()?.facts,
      get: async (key) => file()?.records.get(key),
      lastPosition: async (segmentId) => lastPositionOf(file()?.segments.get(segmentId) ?? []),
      read: async (segmentId, after, limit) => ({
        batches: file()?.read(segmentId, after, limit) ?? [],
        deletedUpTo: undefined,
      }),
    };
  }

  transaction<Result>(name: string, work: TopicWork<Batch, Result>): Promise<Result> {
    const file = this.files.get(name) ?? new TopicFile(join(this.#folder, `${name}.log`), this.#access);
    this.files.set(name, file);
    const turn = (this.#locks.get(name) ?? Promise.resolve()).then(async () => {
      const changes: Changes = { records: new Map(), appends: [] };
      const result = await work(writesOf(this.#cluster, file, changes));
      file.commit(changes);
      const isChange = changes.facts !== undefined || changes.appends.length > 0;
      if (isChange && !this.#hidden.has(name)) this.#changeLog.add(name);
      return result;
    });
    this.#locks.set(
      name,
      turn.catch(() => undefined),
    );
    return turn;
  }

  async loadState(): Promise<string | undefined> {
    return this.#state;
  }

  async saveState(text: string): Promise<void> {
    writeFileSync(join(this.#folder, 'state'), text);
    this.#state = text;
  }
}

/** Collects the writes in `changes`. The reads see those writes. */
function writesOf(cluster: string, file: TopicFile, changes: Changes): TopicWrites<Batch> {
  const { records, appends } = changes;
  const appendsTo = (segmentId: number) => appends.filter((append) => append.segmentId === segmentId);
  const get = (key: string) => (records.has(key) ? records : file.records).get(key);
  const lastPosition = (segmentId: number) =>
    lastPositionOf(appendsTo(segmentId)) ?? lastPositionOf(file.segments.get(segmentId) ?? []);
  return {
    facts: async () => changes.facts ?? file.facts,
    get: async (key) => get(key),
    put: async (key, text) => records.set(key, text),
    remove: async (key) => records.set(key, undefined),
    keys: async (prefix) =>
      [...new Set([...file.records.keys(), ...records.keys()])].filter(
        (key) => key.startsWith(prefix) && get(key) !== undefined,
      ),
    lastPosition: async (segmentId) => lastPosition(segmentId),
    async read(segmentId, after, limit) {
      const committed = file.read(segmentId, after, limit);
      if (committed.length > 0) return { batches: committed, deletedUpTo: undefined };
      const batches = slicesAfter(appendsTo(segmentId), after, limit).flatMap(({ run, from, to }) =>
        run.batches
          .slice(from, to)
          .map((data, i): StoredBatch<Batch> => ({ position: positionAt(run, from + i), data, isCopy: run.isCopy })),
      );
      return { batches, deletedUpTo: undefined };
    },
    async append(segmentId, given, origin) {
      const batches = given.map(bytesOf);
      appends.push({ segmentId, batches, ...runOf(batches, origin !== cluster, lastPosition(segmentId)) });
    },
    async createTopic(generation, layout) {
      changes.facts = { exists: true, generation, layout };
    },
  };
}
