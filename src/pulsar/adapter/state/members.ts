/**
 * Divides segments among the processes that replicate them. Each process writes heartbeats to the shared state topic, and is
 * considered dead after missing three. The live processes that are nearest to the source share the segments evenly.
 */
import { distanceOf } from '../../../supervisor/core/routing/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import type { LiveMember } from './fold.js';

/** The processes that replicate one topic to one remote, and share its segments. */
export interface Members {
  /**
   * Returns how many segments one process should own: the segment count divided by the number of live processes, rounded up.
   * Returns 0 while the number of processes is unknown, and while this one stands by.
   */
  share(segments: number): number;
  /** True while processes that are nearer to the source should own all segments. */
  readonly standsBy?: boolean;
  /** @internal True while this process stands by because it cannot reach the state topic, and so cannot store a cursor. */
  readonly isCutOff?: boolean;
  /** Calls the listener when the number of processes or the paused segments change. The returned function removes it. */
  onChange(listener: () => void): () => void;
}

/** The processes that replicate a topic to a remote, and the segments that operators have paused. */
export interface PausableMembers extends Members {
  /** The ids of the segments that operators have paused. If they have paused the whole topic, the set contains `undefined`. */
  readonly paused: ReadonlySet<number | undefined>;
  /** Tells the other processes that this one no longer replicates the topic, so that they take over its segments. */
  leave(): void;
  /** Reports to the other processes whether the source refuses this one. If that lasts, they take over its share. */
  noteRefusal?(isRefused: boolean): void;
}

/** The clusters of a direction, and the cluster beside this process if that is known. */
export interface ProcessPlacement {
  readonly from: string;
  readonly to: string;
  readonly nearCluster?: string | undefined;
}

/** A refusal counts after this time, in milliseconds, so that an unload does not move the work. */
const REFUSED_MS = 10_000;

/** A process counts as dead after this many intervals without a heartbeat. */
const SILENT_INTERVALS = 3;

/** The processes that replicate one topic to one remote, including this one. */
export class ProcessGroup implements PausableMembers {
  private readonly listeners = new Set<() => void>();
  /** The number of processes that share the segments. Undefined until the state topic was read to its end. */
  private live: number | undefined;
  standsBy = false;
  isCutOff = false;
  private refusedSinceMs: number | undefined;
  paused: ReadonlySet<number | undefined> = new Set();

  constructor(
    private readonly name: string,
    private readonly process: string,
    private readonly clock: Clock,
    readonly leave: () => void,
    private readonly placement?: ProcessPlacement,
  ) {}

  share(segments: number): number {
    return this.live === undefined || this.standsBy ? 0 : Math.ceil(segments / this.live);
  }

  noteRefusal(isRefused: boolean): void {
    this.refusedSinceMs = isRefused ? (this.refusedSinceMs ?? this.clock.now()) : undefined;
  }

  get isRefused(): boolean {
    return this.refusedSinceMs !== undefined && this.clock.now() - this.refusedSinceMs >= REFUSED_MS;
  }

  /** Offers the segments to the other processes until the next `update`, because they may still reach the destination. */
  cutOff(): void {
    if (this.isCutOff) return;
    [this.isCutOff, this.standsBy] = [true, true];
    for (const listener of [...this.listeners]) listener();
  }

  onChange(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  update(members: ReadonlyMap<string, LiveMember>, paused: ReadonlySet<number | undefined>): void {
    const nowMs = this.clock.now();
    const others: LiveMember[] = [];
    for (const [process, member] of members) {
      if (process !== this.process && member.groups.has(this.name) && !isSilent(member, nowMs)) others.push(member);
    }
    this.isCutOff = false;
    const { live, standsBy } = this.divide(others);
    const isSame = paused.size === this.paused.size && [...paused].every((segmentId) => this.paused.has(segmentId));
    if (live === this.live && standsBy === this.standsBy && isSame) return;
    this.live = live;
    this.standsBy = standsBy;
    this.paused = new Set(paused);
    for (const listener of [...this.listeners]) listener();
  }

  /** A refused process keeps its own share, because only its attempts show when the refusal has ended. */
  private divide(others: readonly LiveMember[]): { readonly live: number; readonly standsBy: boolean } {
    const { placement } = this;
    // A process that has joined without a placement takes an even share and no more, so all others have to take theirs.
    if (placement === undefined || others.some(({ near }) => near === undefined)) {
      return { live: 1 + others.length, standsBy: false };
    }
    const own = distanceOf(placement.nearCluster, placement);
    const able = others.filter(({ refused }) => !refused.has(this.name));
    const distances = able.map(({ near }) => distanceOf(near ?? undefined, placement));
    return { live: 1 + distances.filter((one) => one === own).length, standsBy: distances.some((one) => one < own) };
  }
}

/**
 * Of the processes in a group, the one that is nearest to the source prepares the failovers, because it counts the messages there.
 * The lowest name breaks a tie.
 */
export function chooseFollower(
  live: readonly (readonly [process: string, member: LiveMember])[],
  group: string,
  direction: ProcessPlacement,
): string | undefined {
  const members = live.filter(([, { groups }]) => groups.has(group)).sort(([a], [b]) => (a < b ? -1 : 1));
  const distance = ({ near, refused }: LiveMember) =>
    refused.has(group) ? Number.MAX_SAFE_INTEGER : distanceOf(near ?? undefined, direction);
  members.sort(([, a], [, b]) => distance(a) - distance(b));
  return members[0]?.[0];
}

export function isSilent({ heardMs, intervalMs }: LiveMember, nowMs: number): boolean {
  return nowMs - heardMs > SILENT_INTERVALS * intervalMs;
}
