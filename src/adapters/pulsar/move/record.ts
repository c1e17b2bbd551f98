/**
 * The records of a move in the state topic of its destination. The running processes write `begun`, and the cut-over writes
 * the others, so neither overwrites the other's.
 */
import { formatSourcePosition, parseSourcePosition, type SegmentPlace } from '../../../core/entry/index.js';
import { checkInteger, checkVersion, IsthmusError, isRecord, show } from '../../../core/errors.js';
import type { CutoverRecord, CutoverStage, GroupRecord } from '../../../ports/index.js';
import type { StateTopic, StoreName } from '../state/index.js';
import { type FoundTopic, partitionsOf } from './topics.js';

const VERSION = 1;
const STAGES: readonly CutoverStage[] = ['fencing', 'done', 'terminated'];
const PHASES: readonly GroupRecord['phase'][] = ['preparing', 'stopping', 'committing', 'done', 'undoing'];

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

  async begun(): Promise<Begun | undefined> {
    const record = await this.load('begun');
    if (record === undefined) return undefined;
    const { source, destination, partitioner } = record;
    return {
      source: parseMark(source),
      destination: parseMark(destination),
      partitioner: partitioner === undefined ? undefined : String(partitioner),
    };
  }

  begin(begun: Begun): Promise<void> {
    return this.state.writeMove(this.store, 'begun', begun);
  }

  async cutover(): Promise<StoredCutover | undefined> {
    const record = await this.load('cutover');
    if (record === undefined) return undefined;
    const stage = STAGES.find((one) => one === record.stage) ?? refuse('stage', record.stage);
    const rights = (Array.isArray(record.rights) ? record.rights : refuse('rights', record.rights)).map(parseRight);
    return {
      stage,
      marks: { source: parsePlaces(record.source), destination: parsePlaces(record.destination) },
      rights,
      ...(Array.isArray(record.endedProducers) && { endedProducers: record.endedProducers.map(String) }),
    };
  }

  setCutover(record: StoredCutover | undefined): Promise<void> {
    if (record === undefined) return this.state.writeMove(this.store, 'cutover', undefined);
    const { stage, marks, rights, endedProducers } = record;
    const places = { source: formatPlaces(marks.source), destination: formatPlaces(marks.destination) };
    return this.state.writeMove(this.store, 'cutover', { stage, ...places, rights, endedProducers });
  }

  async group(): Promise<GroupRecord | undefined> {
    const record = await this.load('group');
    if (record === undefined) return undefined;
    const { name, phase, keepsClients } = record;
    return {
      name: typeof name === 'string' ? name : refuse('name', name),
      phase: PHASES.find((one) => one === phase) ?? refuse('phase', phase),
      keepsClients: keepsClients === true,
    };
  }

  setGroup(record: GroupRecord | undefined): Promise<void> {
    return this.state.writeMove(this.store, 'group', record);
  }

  /** True if version 0.3.0 has begun to redirect the clients, and has not ended that. */
  async isRedirected(): Promise<boolean> {
    return (await this.load('redirected')) !== undefined;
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

  private async load(kind: string): Promise<Readonly<Record<string, unknown>> | undefined> {
    const value = await this.state.loadMove(this.store, kind);
    if (value === undefined) return undefined;
    const record = object(value);
    checkVersion('the record of a move', record.version, VERSION);
    return record;
  }
}

function parseMark(value: unknown): TopicMark {
  const { topic, segmentId, createdAtMs, partitions } = object(value);
  const integer = (name: string, number: unknown) =>
    checkInteger(`the record of a move: ${name}`, number, 0, undefined, 'invalidState');
  return {
    topic: typeof topic === 'string' ? topic : refuse('topic', topic),
    segmentId: integer('segmentId', segmentId),
    createdAtMs: integer('createdAtMs', createdAtMs),
    partitions: partitions === undefined ? undefined : integer('partitions', partitions),
  };
}

function parseRight(value: unknown): TakenRight {
  const { topic, role, actions } = object(value);
  if (typeof topic !== 'string' || typeof role !== 'string' || !Array.isArray(actions)) refuse('a right', value);
  return { topic, role, actions: actions.map(String) };
}

function formatPlaces(places: ReadonlyMap<number, SegmentPlace>): object {
  const textOf = (place: SegmentPlace) => (typeof place === 'object' ? formatSourcePosition(place) : place);
  return Object.fromEntries(Array.from(places, ([segmentId, place]) => [segmentId, textOf(place)]));
}

function parsePlaces(value: unknown): ReadonlyMap<number, SegmentPlace> {
  const placeOf = (text: unknown) => (text === 'end' ? text : parseSourcePosition(String(text)));
  return new Map(Object.entries(object(value)).map(([segmentId, text]) => [Number(segmentId), placeOf(text)]));
}

function object(value: unknown): Readonly<Record<string, unknown>> {
  return isRecord(value) ? value : refuse('a member', value);
}

function refuse(what: string, value: unknown): never {
  throw new IsthmusError(
    'invalidState',
    `the record of a move: ${what} is ${show(value)}, which this version cannot read`,
  );
}
