/** Events that do not need layout controllers: writes, layout changes, and faults of replicators. */
import {
  mergeSegments,
  rebucketSegment,
  rolloverSegments,
  type Segment,
  splitSegment,
} from '../../../../src/modules/layout/index.js';
import { equalWidthSplits } from '../../../../src/modules/ring/index.js';
import { hasLedgers } from '../cluster/ledgers.js';
import { type EntryKind, type MoveEntryKind, picked } from '../cluster/producers.js';
import type { OnceFault } from '../link/direction.js';
import { dropBacklog } from '../link/drop-backlog.js';
import type { SimulatedDirection } from '../link/link.js';
import {
  cut,
  evict,
  exceedQuota,
  forgetAcknowledgements,
  losePin,
  missReset,
  sealInFlight,
  stall,
  tear,
} from '../link/link-faults.js';
import type { ReplicationWorld } from './replication-world.js';

/** The kinds of entries that producers write, and how often each is chosen relative to the others. */
export const WRITES: { readonly [kind in Exclude<EntryKind, MoveEntryKind>]: number } = {
  single: 10,
  batch: 8,
  wideBatch: 7,
  unstampedBatch: 2,
  unkeyedBatch: 1,
  zeroBatch: 1,
  mixedBatch: 2,
  unkeyed: 2,
  ordered: 1,
  orderedBatch: 2,
  encrypted: 1,
  encryptedBatch: 1,
  stray: 0,
  chunk: 14,
  chunkDies: 1,
  marker: 1,
  listed: 1,
  replicated: 1,
};

/** Like `WRITES`, for the source of a move. */
export const MOVE_WRITES: { readonly [kind in EntryKind]: number } = {
  ...WRITES,
  wideBatch: 14,
  mixedBatch: 5,
  chunk: 6,
  listed: 2,
  replicated: 2,
  replicatedBatch: 5,
  largeBatch: 4,
  oddBatch: 4,
};

interface Event {
  readonly world: ReplicationWorld;
  readonly link: SimulatedDirection;
  /** Selects the affected cluster: an index modulo the number of clusters. */
  readonly at: number;
  /** A random number that selects the segment or entry that the event affects. */
  readonly pick: number;
}

/** A kind of simulated event: its relative frequency, and the function that performs it. */
export interface Kind<E> {
  readonly weight: number;
  readonly act: (event: E) => unknown;
}

const kind = (weight: number, act: Kind<Event>['act']): Kind<Event> => ({ weight, act });

/** Limits the number of segments that random splits create in a topic, to keep the simulation fast. */
const MAX_SEGMENTS = 5;

/** Simulated events that change the layout or the stored data of a topic. */
export const CHANGES = {
  split: kind(4, ({ world, at, pick }) =>
    world.change(at, 'split', (layout, nowMs) => {
      if (layout.active.length > MAX_SEGMENTS) return layout;
      return splitSegment(layout, picked(layout.active, pick).segmentId, { nowMs });
    }),
  ),
  splitAt: kind(2, ({ world, at, pick }) =>
    world.change(at, 'splitAt', (layout, nowMs) => {
      const { segmentId, range } = picked(layout.active, pick);
      if (layout.active.length > MAX_SEGMENTS) return layout;
      const cut = range.start + 1 + ((pick * 0x1234) % (range.end - range.start));
      return splitSegment(layout, segmentId, { at: [cut], nowMs });
    }),
  ),
  merge: kind(3, ({ world, at, pick }) =>
    world.change(at, 'merge', (layout, nowMs) => {
      if (layout.active.length === 1) return layout;
      const left = picked(layout.active.slice(0, -1), pick);
      const right = layout.active[layout.active.indexOf(left) + 1] as Segment;
      return mergeSegments(layout, left.segmentId, right.segmentId, { nowMs });
    }),
  ),
  rebucket: kind(2, ({ world, at, pick }) =>
    world.change(at, 'rebucket', (layout, nowMs) => {
      const { segmentId } = picked(layout.active, pick);
      return rebucketSegment(layout, segmentId, equalWidthSplits(1 + (pick % 5)), { nowMs });
    }),
  ),
  rollover: kind(1, ({ world, at, pick }) =>
    world.change(at, 'rollover', (layout, nowMs) => {
      return rolloverSegments(layout, [picked(layout.active, pick).segmentId], { nowMs });
    }),
  ),
  sealEarly: kind(2, ({ world, at, pick }) => world.sealEarly(at, pick)),
  coarsen: kind(2, ({ world, at }) => world.coarsen(at)),
  migrate: kind(1, ({ world, at, pick }) => world.migrate(at, 1 + (pick % 2))),
  prune: kind(2, ({ world, at }) => world.prune(at)),
  trim: kind(2, ({ world, at }) => world.trim(at)),
};

const ONCE_FAULTS: readonly OnceFault[] = [
  'readFails',
  'openFails',
  'openAnswerLost',
  'recoverFails',
  'writeFailsBefore',
  'writeFailsAfter',
  'acknowledgementLost',
  'loadFails',
  'layoutLate',
];

const REFUSALS = ['unavailable', 'throttled', 'unauthorized', 'unsupported'] as const;

/** Faults of processes and connections. */
export const FAULTS = {
  crash: kind(4, ({ link, pick }) => link.death.start(pick % 12)),
  cut: kind(4, ({ link, pick }) => cut(link, pick)),
  stall: kind(5, ({ link, pick }) => stall(link, pick)),
  sealInFlight: kind(4, ({ world, link, pick }) =>
    sealInFlight(link, pick, (id) => replaceSegment(world, link, id, pick)),
  ),
  tear: kind(7, ({ world, link }) => tear(link, () => world.coarsen(world.topics.indexOf(link.remote)))),
  // Kills all replicator processes, and changes the remote's layout before their replacements start. A source with ledgers
  // may drop its backlog meanwhile.
  outage: kind(4, ({ world, link, pick }) => {
    link.replaceAll();
    if (hasLedgers(world.schedule) && pick % 3 !== 0) dropBacklog(world, link, pick);
    world.mergeAndPrune(world.topics.indexOf(link.remote));
  }),
  refuse: kind(4, ({ link, pick }) => link.refusals.push({ type: picked(REFUSALS, pick), reason: 'refused' })),
  once: kind(5, ({ link, pick }) => link.faults.push(picked(ONCE_FAULTS, pick))),
  takeover: kind(2, ({ link }) => link.takeOver()),
  endOld: kind(1, ({ link }) => link.endOld()),
  restart: kind(1, ({ link }) => link.restart()),
  pause: kind(1, ({ link }) => link.setPaused(true)),
  resume: kind(2, ({ link }) => link.setPaused(false)),
  reject: kind(1, ({ link, pick }) => link.poison(pick, pick % 3 === 0 ? 'tooLarge' : 'rejected')),
  lift: kind(1, ({ link }) => link.cure()),
  quota: kind(3, ({ link, pick }) => exceedQuota(link, pick)),
  skip: kind(1, ({ link }) => link.skipHeld()),
  evict: kind(1, ({ world, link, pick }) =>
    hasLedgers(world.schedule) && pick % 4 !== 1 ? dropBacklog(world, link, pick) : evict(link, world.truth, pick),
  ),
  clock: kind(1, ({ link, pick }) => link.jump(clockStep(pick))),
  forgetAcks: kind(1, ({ link, pick }) => forgetAcknowledgements(link, pick)),
  losePin: kind(1, ({ link, pick }) => losePin(link, pick)),
  missReset: kind(2, ({ link }) => missReset(link)),
  startTwo: kind(1, ({ link }) => link.startTwo()),
  loseClaim: kind(4, ({ link, pick }) => link.endClaim(pick, 'lost')),
  askClaim: kind(2, ({ link, pick }) => link.endClaim(pick, 'asked')),
  recreate: kind(1, ({ world }) => world.recreate([...world.topics.keys()])),
  recreateSource: kind(1, ({ world, link }) => world.recreate([world.topics.indexOf(link.source)])),
  rebuild: kind(2, ({ world, at }) => world.recreate([at], 'rebuilt')),
  throws: kind(6, ({ link, pick }) => link.errors.start(pick % 20)),
};

export type HappeningType = EntryKind | keyof typeof CHANGES | keyof typeof FAULTS;

const KINDS: Readonly<Partial<Record<string, Kind<Event>>>> = { ...CHANGES, ...FAULTS };

export function happen(
  world: ReplicationWorld,
  { type, at, pick }: { readonly type: HappeningType; readonly at: number; readonly pick: number },
): void {
  const chosen = KINDS[type];
  if (chosen === undefined) world.write(at, type as EntryKind, pick);
  else chosen.act({ world, link: picked(world.links, at), at, pick });
}

/** Seals an active segment of the remote by a split, a merge, or a new segment with the same range. */
function replaceSegment(
  world: ReplicationWorld,
  { remote }: SimulatedDirection,
  segmentId: number,
  pick: number,
): void {
  world.change(world.topics.indexOf(remote), 'sealInFlight', (layout, nowMs) => {
    if (layout.segments.get(segmentId)?.state !== 'active') return layout;
    if (layout.active.length <= MAX_SEGMENTS && pick % 3 === 0) return splitSegment(layout, segmentId, { nowMs });
    const at = layout.active.findIndex((segment) => segment.segmentId === segmentId);
    const next = layout.active[at + 1] ?? layout.active[at - 1];
    if (pick % 3 === 1 && next !== undefined) return mergeSegments(layout, segmentId, next.segmentId, { nowMs });
    return rolloverSegments(layout, [segmentId], { nowMs });
  });
}

/** The size of a simulated clock jump in milliseconds: from 4 hours back to 6 hours forward. */
export function clockStep(pick: number): number {
  return (pick - 40) * (pick % 2 === 0 ? 10 : 360_000);
}
