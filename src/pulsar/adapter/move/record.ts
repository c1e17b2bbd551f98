/**
 * The records of a move in the state topic of its destination. The running processes write `begun`, and the cut-over writes
 * the others, so neither overwrites the other's.
 */
import {
  bySegment,
  type Form,
  flag,
  integer,
  list,
  map,
  object,
  oneOf,
  optional,
  or,
  plain,
  position,
  record,
  text,
  versioned,
} from '../../../supervisor/core/forms/index.js';
import type { CutoverRecord } from '../../../supervisor/ports/index.js';
import type { GroupRecord } from '../../../supervisor/ports/private/index.js';
import type { StateTopic, StoreName } from '../state/index.js';
import { type FoundTopic, partitionsOf } from './topics.js';

const VERSION = 1;
/** That of `begun` with `usesMovedPosition`. Releases before 0.7.0 would not recognise those copies, and would send them again. */
const MOVED_POSITION_VERSION = 2;

/** Recognises a topic, and distinguishes it from a later one of the same name. */
export interface TopicMark {
  /** The name with `topic://` or `persistent://`. */
  readonly topic: string;
  readonly segmentId: number;
  readonly createdAtMs: number;
  /** Absent for a scalable topic. */
  readonly partitions?: number | undefined;
}

/** The facts that must stay the same while a move runs. */
export interface Begun {
  readonly source: TopicMark;
  readonly destination: TopicMark;
  /** How partitions are chosen; absent for a scalable destination. */
  readonly partitioner?: string | undefined;
  /** Absent if a release before 0.7.0 has begun the move. Its processes may still share the work, so the copies keep their form. */
  readonly usesMovedPosition?: boolean | undefined;
}

/** The rights that a role had on the source before the fence. */
export interface TakenRight {
  readonly topic: string;
  readonly role: string;
  readonly actions: readonly string[];
}

export interface StoredCutover extends CutoverRecord {
  readonly rights: readonly TakenRight[];
}

const mark = record<TopicMark>({
  topic: text,
  segmentId: integer,
  createdAtMs: integer,
  partitions: optional(integer),
});
const places = bySegment(optional(or(position, 'end')));

const BEGUN = record<Begun>({
  source: mark,
  destination: mark,
  partitioner: optional(text),
  usesMovedPosition: optional(flag),
});
const CUTOVER = record<Omit<StoredCutover, 'marks'> & StoredCutover['marks']>({
  stage: oneOf('fencing', 'done', 'terminated'),
  source: places,
  destination: places,
  rights: list(record({ topic: text, role: text, actions: list(text) })),
  endedProducers: optional(list(text)),
});
const GROUP = record<GroupRecord>({
  name: text,
  phase: oneOf('preparing', 'stopping', 'committing', 'done', 'undoing'),
  keepsClients: plain((json) => json === true),
  awaited: optional(map(text, integer)),
});

export function markOf(found: FoundTopic): TopicMark {
  const { segmentId = 0, createdAtMs = 0 } = found.layout.active[0] ?? {};
  return { topic: found.topic, segmentId, createdAtMs, partitions: partitionsOf(found) };
}

export function isSameTopic({ segmentId, createdAtMs }: TopicMark, { layout }: FoundTopic): boolean {
  return (
    segmentId < layout.nextSegmentId && (layout.segments.get(segmentId)?.createdAtMs ?? createdAtMs) === createdAtMs
  );
}

export class MoveRecords {
  constructor(
    private readonly state: StateTopic,
    private readonly store: StoreName,
  ) {}

  begun(): Promise<Begun | undefined> {
    return this.load('begun', BEGUN, MOVED_POSITION_VERSION);
  }

  begin(begun: Begun): Promise<void> {
    const version = begun.usesMovedPosition ? MOVED_POSITION_VERSION : VERSION;
    return this.state.writeMove(this.store, 'begun', { ...begun, version });
  }

  async cutover(): Promise<StoredCutover | undefined> {
    const stored = await this.load('cutover', CUTOVER);
    if (stored === undefined) return undefined;
    const { source, destination, ...rest } = stored;
    return { ...rest, marks: { source, destination } };
  }

  setCutover(record: StoredCutover | undefined): Promise<void> {
    const stored = record && (CUTOVER.format({ ...record, ...record.marks }) as object);
    return this.state.writeMove(this.store, 'cutover', stored);
  }

  group(): Promise<GroupRecord | undefined> {
    return this.load('group', GROUP);
  }

  setGroup(record: GroupRecord | undefined): Promise<void> {
    return this.state.writeMove(this.store, 'group', record && (GROUP.format(record) as object));
  }

  /** True if version 0.3.0 has begun to redirect the clients, and has not ended that. */
  async isRedirected(): Promise<boolean> {
    return (await this.load('redirected', object)) !== undefined;
  }

  removeRedirection(): Promise<void> {
    return this.state.writeMove(this.store, 'redirected', undefined);
  }

  removePreparation(): Promise<void> {
    return this.state.progress(this.store, 'prepared').save(undefined);
  }

  async remove(): Promise<void> {
    for (const kind of ['carried', 'redirected', 'group', 'cutover', 'compacted', 'begun'])
      await this.state.writeMove(this.store, kind, undefined);
  }

  /** The returned function removes the listener. */
  onChange(listener: () => void): () => void {
    return this.state.onMoveChange(this.store, listener);
  }

  private async load<T>(kind: string, form: Form<T>, version = VERSION): Promise<T | undefined> {
    const value = await this.state.loadMove(this.store, kind);
    return value === undefined ? undefined : versioned('the record of a move', version, form).parse(value);
  }
}
