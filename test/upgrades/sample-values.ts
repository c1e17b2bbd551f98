/** Values that a release has stored as samples, and that today's code must read from them. Never change a value. */
import { RELEASES, type Release } from '../../scripts/releases.js';

const at = (ledgerId: number, entryId: number) => ({ ledgerId: BigInt(ledgerId), entryId: BigInt(entryId) });
const MS = 1_700_000_000_000;

export const CURSOR_WITH_EVIDENCE = {
  ...{ session: 2, createdAtMs: MS, settled: at(7, 5), drained: false, skipped: [] },
  ...{ emptyUpTo: at(8, 0), caughtUpAtMs: MS + 1, acceptedUpToMs: MS + 2 },
  checkpoints: new Map([[4, at(9, 2)]]),
  searchedTo: new Map([[4, at(9, 3)]]),
  losses: [{ certainty: 'possible', atMs: MS + 3, from: at(6, 1), to: at(6, 9), cause: 'a time to live' }],
  lastRead: { position: at(7, 5), checksum: 4711, publishedUpToMs: MS + 4 },
  lastCopies: [{ segmentId: 4, createdAtMs: MS, position: at(9, 2), checksum: 815 }],
  renamed: { atMs: MS + 5, after: at(7, 1) },
  stepBack: { side: 'source', atMs: MS + 5, from: at(7, 1), to: at(7, 9) },
};

export const GROUP = { name: 'shop/eu/*', phase: 'stopping', keepsClients: true };

const witnesses = new Map([[0, { createdAtMs: MS, first: at(7, 0), last: at(7, 5), checksum: 4711 }]]);
const counts = { messages: 6, unproven: 1 };

export const PREPARED = {
  checkpoint: {
    marks: { source: new Map([[0, at(7, 5)]]), destination: new Map([[4, 'end']]) },
    slices: [{ spans: [{ segmentId: 0, first: at(7, 0), last: at(7, 5) }], seen: new Map([[4, at(9, 2)]]) }],
    counts: { compared: 6, sentAgain: 0, notCompared: [{ reason: 'expired', messages: 2 }] },
    ...{ readBytes: 600, source: witnesses, destination: witnesses, stepBackMs: 0 },
  },
  positions: {
    surveys: new Map([
      [
        4,
        {
          ...{ first: at(9, 0), seen: at(9, 2), judged: at(9, 2), ...counts },
          latest: new Map([[0, [at(7, 5), at(9, 2)]]]),
          stretches: [{ through: at(9, 2), entries: 3, ...counts, originals: new Map([[0, [at(7, 0), at(7, 5)]]]) }],
        },
      ],
    ]),
    subscriptions: new Map([
      [
        'billing',
        {
          source: new Map([[0, [[undefined, at(7, 3)]]]]),
          consumed: new Map([[4, [[at(9, 0), at(9, 1)]]]]),
          ...{ messages: 4, entries: 2 },
        },
      ],
    ]),
    readBytes: 600,
  },
};

const line = { topic: 'shop/eu/orders', to: 'west', atMs: MS };

export const FIGURES = {
  lastKnown: [
    { ...line, messages: 12, isEstimate: true, completeBeforeMs: MS - 1 },
    { ...line, segmentId: 4, entries: 3 },
  ],
  standbys: [
    { ...line, subscription: 'billing', state: 'mirror' },
    { ...line, subscription: 'search', state: 'waiting', isAtRisk: true },
    { ...line, subscription: 'drill', state: 'stopped', skips: 2 },
  ],
};

export const GIVEN_UP = { topic: 'geo/shop/orders', subscription: 'billing', from: 'east', entries: 25 };

export const CURSOR_WITH_FLOORS = {
  ...CURSOR_WITH_EVIDENCE,
  floors: [
    { range: { start: 0, end: 0x7fff }, watermark: at(7, 4) },
    { range: { start: 0x8000, end: 0xffff }, watermark: at(7, 5), heldIn: { segmentId: 4, createdAtMs: MS } },
  ],
};

const LEADER = { address: undefined, epoch: 0 };

/** One Kafka topic with one partition, and its mirror in another cluster. */
export const KAFKA_TOPICS = {
  original: { clusterId: 'east', topicId: '0f8fad5b-d9cb-469f-a165-70867728950e', leaders: [LEADER] },
  mirror: { clusterId: 'west', topicId: '7c9e6679-7425-40de-944b-e07fc1f90ae7', leaders: [LEADER] },
};

export const CURSORS_OF_FIRST_START = ['foundNoCopy', 'wentFurther'].map((firstStart) => ({
  ...CURSOR_WITH_EVIDENCE,
  firstStart,
}));

export const CURSOR_WITH_NEW_SEGMENTS = { ...CURSOR_WITH_EVIDENCE, firstNewSegmentId: 3 };

/** When pruning has noted the silence of a producer name. */
export const NOTED_AT_MS = MS;

/** How many sends a silent name has made. Since 0.12.0, pruning leaves a name with up to 10 sends as it is. */
export const silentSendsOf = (release: Release): number => (RELEASES.indexOf(release) >= 12 ? 12 : 3);

export const SENDS_OF_A_LONG_NAME = 10_101;

export const CURSOR_WITH_LEFT_ENTRY = {
  ...CURSOR_WITH_EVIDENCE,
  lastRead: { ...CURSOR_WITH_EVIDENCE.lastRead, numbering: { producer: 4711, sequenceId: 50 } },
  leftEntry: at(7, 5),
  owed: { after: at(5, 3), last: [at(6, 9), at(7, 5)] },
  range: { start: 0, end: 0x7fff },
};

/** The publish time of the last stored entry, and the hash of its producer's name. */
export const STAMP = [MS, 4711] as const;

export const SOUND_AUDIT = {
  soundSinceMs: MS + 5,
  unverified: { atMs: MS + 5, cause: 'the source has deleted a ledger', isRoutine: true },
};

/** The times of the first start of a Kafka copy that had a time in `from`. */
export const KAFKA_TIMES = { fromTimeMs: MS, beganMs: MS + 60_000 };
