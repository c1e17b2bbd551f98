/**
 * The notes of one direction, in the state topic of its source: how far each segment is replicated, and when the subscription was
 * found missing. The key of a note has the session of its cursor, so that a late write of an old process replaces no newer one.
 */

import { earliest, hasReached, isSameEntry, later } from '../../../modules/entry/index.js';
import type { Layout } from '../../../modules/layout/index.js';
import { orUndefined } from '../../../platform/index.js';
import { flag, integer, optional, position, record, versioned } from '../../../supervisor/core/forms/index.js';
import {
  type Evidence,
  isNotedAsLeft,
  KEPT_PRUNED,
  noteOf,
  type SourceNote,
  type SourceNotes,
} from '../../../supervisor/core/replication/index.js';
import type { CursorWrite } from '../../../supervisor/ports/index.js';
import { StateCauses } from './causes.js';
import type { StateFold } from './fold.js';
import type { StateLog } from './log.js';
import type { SharedWrites } from './shared-writes.js';

type Stored = SourceNote & { readonly segmentId: number; readonly session: number };

const NOTE = versioned(
  'a note in the state topic',
  1,
  record<Stored>({
    ...{ segmentId: integer, session: integer, createdAtMs: integer },
    ...{ first: optional(position), stored: optional(position), last: optional(position) },
    lastRead: optional(record({ position, checksum: optional(integer) })),
    isShared: optional(flag),
    isLeft: optional(flag),
  }),
);
const MISSING = versioned('a note in the state topic', 1, record<{ atMs: number }>({ atMs: integer }));

export class StateNotes {
  private syncing: Promise<void> | undefined;
  /** By segment: the note that was given last, while its write waits for the state topic. */
  private readonly waiting = new Map<number, Stored>();

  constructor(
    private readonly store: string,
    private readonly log: StateLog<CursorWrite>,
    private readonly fold: StateFold,
    private readonly sharedWrites: SharedWrites,
  ) {}

  get causes(): StateCauses {
    return new StateCauses(this.store, this.log, this.fold);
  }

  /** True if this process has already read a note. Needs no round trip. */
  get hasAny(): boolean {
    return this.known().length > 0;
  }

  async load(): Promise<SourceNotes> {
    const syncing = this.log.sync().finally(() => {
      if (this.syncing === syncing) this.syncing = undefined;
    });
    this.syncing = syncing;
    await syncing;
    return this.known();
  }

  /** True if a note names this entry as the last one read. False if the notes cannot be read. A load in progress is recent enough. */
  async hasEntry(segmentId: number, { position, checksum }: Evidence): Promise<boolean> {
    const notes = await orUndefined(() => this.syncing?.then(() => this.known()) ?? this.load());
    const named = notes?.flatMap((note) => (note.segmentId === segmentId && note.lastRead) || []) ?? [];
    return named.some((one) => one.checksum === checksum && isSameEntry(one.position, position));
  }

  /** Extends the note of a segment, unless it covers the given one already and has the same `isLeft`. */
  async write(note: Stored): Promise<void> {
    const { segmentId, session } = note;
    this.waiting.set(segmentId, note);
    if (!this.log.isFollowing) await this.log.sync();
    // The later note has the same key, and may still be on its way to the broker.
    if (this.waiting.get(segmentId) !== note) throw new Error(`a later note of segment ${segmentId} was written first`);
    this.waiting.delete(segmentId);
    const others = this.known(`${segmentId}.`);
    const known = noteOf(others, segmentId, note.createdAtMs);
    // Earlier releases do not see a shared note, so it cannot stand for another one.
    if (known !== undefined && !known.isShared && hasReached(known.last, note.last)) {
      if (isNotedAsLeft(others, segmentId, note.createdAtMs) === (note.isLeft === true)) return;
      await this.append(keyOf(note), NOTE.format({ ...known, segmentId, session, isLeft: note.isLeft }));
      return this.deleteSoon(others.filter((one) => one.session < session));
    }
    const first = known?.first && note.first ? earliest(known.first, note.first) : (known?.first ?? note.first);
    const value = NOTE.format({
      ...note,
      first,
      stored: later(known?.stored, note.stored),
      last: later(known?.last, note.last),
    });
    const name = keyOf(note);
    if (note.isShared && this.stored.has(name)) await this.sharedWrites.add(this.keyFor(name), value);
    else await this.append(name, value);
    this.deleteSoon(others.filter((one) => one.session < session));
  }

  /** Deletes the notes of the oldest pruned segments. */
  sweep({ segments, nextSegmentId }: Layout): void {
    if (nextSegmentId - segments.size <= KEPT_PRUNED) return;
    const pruned = (all: readonly Stored[]) =>
      all
        .filter(({ segmentId }) => segmentId < nextSegmentId && !segments.has(segmentId))
        .sort((a, b) => b.segmentId - a.segmentId);
    this.log
      .sync()
      .then(() => this.deleteSoon(pruned(this.known()).slice(KEPT_PRUNED)))
      .catch(() => undefined);
  }

  /** When the subscription was last found missing, in milliseconds since the epoch. */
  async missingAtMs(): Promise<number | undefined> {
    await this.log.sync();
    const stored = this.stored.get('missing');
    return stored === undefined ? undefined : MISSING.parse(stored).atMs;
  }

  async noteMissing(atMs: number): Promise<void> {
    await this.append('missing', MISSING.format({ atMs: Math.floor(atMs) }));
  }

  async remove(): Promise<void> {
    await this.log.sync();
    await Promise.all([...this.stored.keys()].map((name) => this.append(name, undefined)));
    await this.causes.remove();
  }

  private get stored(): ReadonlyMap<string, unknown> {
    return this.fold.store(this.store).notes ?? new Map();
  }

  /** The notes as far as this process has read them. */
  known(prefix = ''): Stored[] {
    const names = [...this.stored.keys()].filter((name) => name !== 'missing' && name.startsWith(prefix));
    return names.map((name) => NOTE.parse(this.stored.get(name)));
  }

  private deleteSoon(notes: readonly Stored[]): void {
    for (const note of notes) this.append(keyOf(note), undefined).catch(() => undefined);
  }

  private append(name: string, value: object | undefined): Promise<unknown> {
    return this.log.append(this.keyFor(name), value);
  }

  private keyFor(name: string): string {
    return `note|${this.store}|${name}`;
  }
}

function keyOf({ segmentId, session }: Stored): string {
  return `${segmentId}.${session}`;
}
