/**
 * Simulates the topic administration of several Pulsar clusters in memory, and records every call. It also simulates special
 * cases of Pulsar 5.0. For example, a classic and a scalable topic can have the same name.
 */

import { type Creation, type LookUp, splitPartitionName } from '../../src/supervisor/core/topic-creation/index.js';
import type {
  CreationResult,
  ListedSegment,
  TopicAdmin,
  TopicAttributes,
  TopicLookUps,
  TopicName,
} from '../../src/supervisor/ports/index.js';

export interface AdminCall {
  readonly caller: string;
  readonly cluster: string;
  readonly call: keyof TopicLookUps | Creation['type'];
  /** True if the call could create a topic or a part of one. */
  readonly creates: boolean;
  readonly topic: TopicName;
}

/** A failure that a test injects: a call returns it instead of its answer. */
export type AdminFault = Extract<LookUp<never>, { readonly type: 'failed' }>;

export interface MemoryTopicAdminsOptions {
  /** Hook that runs before each admin call. If the hook returns a failure, the call fails without taking effect. */
  readonly before?: (call: AdminCall) => Promise<AdminFault | undefined>;
  /** Hook that runs after each admin call. If the hook returns a failure, the call fails although it has taken effect. */
  readonly after?: (call: AdminCall) => Promise<AdminFault | undefined>;
}

/** Everything that exists under one topic name on one cluster. */
interface Entry {
  /** The number of partitions that Pulsar has recorded for a classic topic; undefined if it has recorded none. */
  record?: number;
  plain: boolean;
  readonly partitions: Set<number>;
  segments?: ListedSegment[];
  /** The ids of segments that are in the layout, although the Pulsar topic that stores the segment does not exist. */
  readonly absentSegments: Set<number>;
  attributes: TopicAttributes;
}

const DONE: CreationResult = { type: 'done' };
const MISSING = { type: 'missing' } as const;
const NO_ATTRIBUTES: TopicAttributes = { properties: {}, policies: {}, subscriptions: {} };

export class MemoryTopicAdmins {
  readonly calls: AdminCall[] = [];
  private readonly clusters = new Map<string, Map<string, Map<string, Entry>>>();
  private readonly namespaces = new Set<string>();

  constructor(private readonly options: MemoryTopicAdminsOptions = {}) {}

  addNamespace(cluster: string, { tenant, namespace }: Pick<TopicName, 'tenant' | 'namespace'>): void {
    this.namespaces.add(`${cluster} ${tenant}/${namespace}`);
  }

  /** Deletes everything stored under a topic name, or only the components listed in `parts`, such as single partitions. */
  remove(
    cluster: string,
    topic: TopicName,
    parts: {
      readonly record?: boolean;
      readonly plain?: boolean;
      readonly partitions?: readonly number[];
      readonly segments?: readonly number[];
    } = {},
  ): void {
    if (Object.keys(parts).length === 0) {
      this.names(cluster, topic).delete(topic.name);
      return;
    }
    const entry = this.entry(cluster, topic);
    if (parts.record === true) delete entry.record;
    if (parts.plain === true) entry.plain = false;
    for (const index of parts.partitions ?? []) entry.partitions.delete(index);
    for (const segmentId of parts.segments ?? []) entry.absentSegments.add(segmentId);
  }

  /**
   * Sets up a topic's metadata and partitions directly, so that tests can create inconsistent states, such as partitions without
   * partitioned topic metadata.
   */
  place(
    cluster: string,
    topic: TopicName,
    parts: { readonly record?: number; readonly plain?: boolean; readonly partitions?: readonly number[] },
  ): void {
    const entry = this.entry(cluster, topic);
    if (parts.record !== undefined) entry.record = parts.record;
    if (parts.plain === true) entry.plain = true;
    for (const index of parts.partitions ?? []) entry.partitions.add(index);
  }

  admin(cluster: string, caller: string): TopicAdmin {
    const entryOf = (topic: TopicName) => this.entry(cluster, topic);
    const look = <T>(call: keyof TopicLookUps, answer: (entry: Entry, topic: TopicName) => LookUp<T>) => {
      const work = (topic: TopicName) => answer(entryOf(topic), topic);
      return (topic: TopicName) => this.run({ caller, cluster, call, creates: false, topic }, () => work(topic));
    };
    const hasSegment = (topic: TopicName, { segmentId }: ListedSegment): LookUp<true> => {
      const { segments = [], absentSegments } = entryOf(topic);
      const exists = segments.some((segment) => segment.segmentId === segmentId) && !absentSegments.has(segmentId);
      return exists ? found(true) : MISSING;
    };
    return {
      lookUps: {
        namespace: look('namespace', (_, topic) => (this.hasNamespace(cluster, topic) ? found(true) : MISSING)),
        partitions: look('partitions', (entry, topic) => this.countOf(cluster, topic, entry)),
        names: look('names', (_, topic) => found(classicNames(this.names(cluster, topic)))),
        segments: look('segments', ({ segments }) => (segments === undefined ? MISSING : found(segments))),
        segment: (topic, segment) =>
          this.run({ caller, cluster, call: 'segment', creates: false, topic }, () => hasSegment(topic, segment)),
        attributes: look('attributes', ({ attributes }) => found(attributes)),
      },
      create: (topic, creation, _, attributes) =>
        this.run<CreationResult>({ caller, cluster, call: creation.type, creates: true, topic }, () => {
          // Pulsar creates a scalable topic even if its namespace does not exist.
          if (creation.type !== 'createScalable' && !this.hasNamespace(cluster, topic)) return refused('no namespace');
          const entry = entryOf(topic);
          const result = carryOut(creation, entry, topic);
          if (attributes !== undefined && result.type === 'done') entry.attributes = attributes;
          return result;
        }),
    };
  }

  private async run<Answer extends LookUp<unknown> | CreationResult>(
    call: AdminCall,
    work: () => Answer,
  ): Promise<Answer> {
    this.calls.push(call);
    const lost = await this.options.before?.(call);
    if (lost !== undefined) return lost as Answer;
    const answer = work();
    const kept = await this.options.after?.(call);
    return kept === undefined ? answer : (kept as Answer);
  }

  private hasNamespace(cluster: string, { tenant, namespace }: TopicName): boolean {
    return this.namespaces.has(`${cluster} ${tenant}/${namespace}`);
  }

  private names(cluster: string, { tenant, namespace }: TopicName): Map<string, Entry> {
    const namespaces = getOrMake(this.clusters, cluster, () => new Map<string, Map<string, Entry>>());
    return getOrMake(namespaces, `${tenant}/${namespace}`, () => new Map<string, Entry>());
  }

  private entry(cluster: string, topic: TopicName): Entry {
    const fresh = (): Entry => ({
      plain: false,
      partitions: new Set(),
      absentSegments: new Set(),
      attributes: NO_ATTRIBUTES,
    });
    return getOrMake(this.names(cluster, topic), topic.name, fresh);
  }

  private countOf(cluster: string, topic: TopicName, { record, plain }: Entry): LookUp<number> {
    if (record !== undefined) return found(record);
    if (plain) return found(0);
    const parts = splitPartitionName(topic.name);
    if (parts === undefined) return MISSING;
    return this.entry(cluster, { ...topic, name: parts.base }).partitions.has(parts.index) ? found(0) : MISSING;
  }
}

function classicNames(names: ReadonlyMap<string, Entry>): string[] {
  return [...names].flatMap(([name, { plain, partitions }]) => [
    ...(plain ? [name] : []),
    ...[...partitions].map((index) => `${name}-partition-${index}`),
  ]);
}

function carryOut(creation: Creation, entry: Entry, topic: TopicName): CreationResult {
  switch (creation.type) {
    case 'createPlain':
      return createPlain(entry, topic);
    case 'createPartitioned':
      return createPartitioned(entry, topic, creation.partitions);
    case 'completePartitions':
      return completePartitions(entry);
    case 'expandPartitions':
      return expand(entry, creation.partitions);
    case 'createScalable':
      return createScalable(entry, topic, creation.starts);
  }
}

function createPlain(entry: Entry, { name }: TopicName): CreationResult {
  if (splitPartitionName(name) !== undefined) return refused('the name ends in a partition suffix');
  if (entry.plain || entry.record !== undefined) return conflict('this topic already exists');
  entry.plain = true;
  return DONE;
}

function createPartitioned(entry: Entry, { name }: TopicName, count: number): CreationResult {
  if (splitPartitionName(name) !== undefined) return refused('the name ends in a partition suffix');
  if (count < 1) return refused('a partitioned topic has at least one partition');
  if (entry.plain || entry.record !== undefined) return conflict('this topic already exists');
  const beyond = [...entry.partitions].some((index) => index >= count);
  if (beyond) return conflict('partition topics exist beyond that count');
  entry.record = count;
  return completePartitions(entry);
}

function completePartitions(entry: Entry): CreationResult {
  if (entry.record === undefined) return refused('there is no such partitioned topic');
  for (let index = 0; index < entry.record; index++) entry.partitions.add(index);
  return DONE;
}

function expand(entry: Entry, count: number): CreationResult {
  const { record } = entry;
  if (record === undefined) return conflict('this is not the partitioned topic');
  if (count < record) return refused(`${count} partitions are fewer than the current ${record}`);
  if ([...entry.partitions].some((index) => index >= record)) return conflict('unexpected partition topics exist');
  for (let index = record; index < count; index++) entry.partitions.add(index);
  entry.record = count;
  return DONE;
}

function createScalable(entry: Entry, { name }: TopicName, starts: readonly number[]): CreationResult {
  if (entry.segments !== undefined) return conflict('this topic already exists');
  entry.segments = starts.map((start, segmentId) => ({ segmentId, start }));
  if (splitPartitionName(name) === undefined) return DONE;
  // If a scalable topic's name ends in `-partition-N`, Pulsar stores the layout but creates no segments.
  for (const { segmentId } of entry.segments) entry.absentSegments.add(segmentId);
  return { type: 'failed', reason: 'internal error' };
}

function found<T>(value: T): { readonly type: 'found'; readonly value: T } {
  return { type: 'found', value };
}

function conflict(reason: string): CreationResult {
  return { type: 'conflict', reason };
}

function refused(reason: string): CreationResult {
  return { type: 'refused', reason };
}

function getOrMake<K, V>(map: Map<K, V>, key: K, make: () => V): V {
  const known = map.get(key);
  if (known !== undefined) return known;
  const made = make();
  map.set(key, made);
  return made;
}
