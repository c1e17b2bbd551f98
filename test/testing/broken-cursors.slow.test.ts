/** Runs the acceptance suite for cursor stores on faulty stores. The suite must fail and name the broken rule. */
import { testCursorStore } from 'isthmus/testing';
import { expect, it } from 'vitest';
import type { CursorRecord, CursorStore, CursorWrite } from '../../src/supervisor/ports/index.js';
import { verdictOf } from '../support/verdict.js';

type Disk = Map<number, CursorRecord>;
type Changes = ReadonlyMap<number, CursorRecord | undefined>;

const verdict = (open: (disk: Disk) => CursorStore) =>
  verdictOf((test) => {
    testCursorStore(() => {
      const disk: Disk = new Map();
      return { store: open(disk), reopen: () => open(disk), patienceMs: 200 };
    }, test);
  });

/** A correct `CursorStore` in few lines. The tests replace parts of it by faulty ones. */
function storeOn(disk: Disk): CursorStore {
  return {
    load: async () => new Map(disk),
    write: async (changes) => {
      const fenced = laterOn(disk, changes);
      if (fenced === undefined) apply(disk, changes);
      return fenced ?? { type: 'written' };
    },
  };
}

function laterOn(disk: Disk, changes: Changes): CursorWrite | undefined {
  for (const [segmentId, record] of changes) {
    const session = disk.get(segmentId)?.session ?? 0;
    if (record !== undefined && session > record.session) return { type: 'fenced', session };
  }
  return undefined;
}

function apply(disk: Disk, changes: Changes): void {
  for (const [segmentId, record] of changes) {
    if (record === undefined) disk.delete(segmentId);
    else disk.set(segmentId, { ...record, skipped: [...record.skipped], checkpoints: new Map(record.checkpoints) });
  }
}

const writing =
  (write: (disk: Disk, changes: Changes) => CursorWrite | Promise<CursorWrite>) =>
  (disk: Disk): CursorStore => ({ ...storeOn(disk), write: async (changes) => write(disk, changes) });

/** Returns a faulty store that changes records before it stores them. */
const changing = (change: (record: CursorRecord) => CursorRecord) =>
  writing((disk, changes) => {
    const changed = [...changes].map(
      ([id, record]) => [id, record === undefined ? undefined : change(record)] as const,
    );
    return storeOn(disk).write(new Map(changed));
  });

const written: CursorWrite = { type: 'written' };
const soon = (ms = 1) => new Promise((resolve) => setTimeout(resolve, Math.max(0, ms)));
/** Makes concurrent cursor writes finish out of order: the higher the session number, the shorter the delay. */
const laterSessionsSooner = (record: CursorRecord | undefined) => soon(40 - 4 * (record?.session ?? 0));

it.each<[string, (disk: Disk) => CursorStore, RegExp]>([
  [
    'that is not empty when it is new',
    (disk) => {
      disk.set(0, { session: 1, drained: false, skipped: [], checkpoints: new Map() });
      return storeOn(disk);
    },
    /a new store is not empty/,
  ],
  [
    'that refuses an empty write',
    writing((disk, changes) => (changes.size === 0 ? { type: 'fenced', session: 0 } : storeOn(disk).write(changes))),
    /an empty write is refused/,
  ],
  [
    'that stores a record for an empty write',
    writing((disk, changes) => {
      disk.set(99, { session: 1, drained: false, skipped: [], checkpoints: new Map() });
      return storeOn(disk).write(changes);
    }),
    /an empty write stores something/,
  ],
  [
    'that refuses the first write',
    writing((_, { size }) => (size ? { type: 'fenced', session: 1 } : written)),
    /first write is refused/,
  ],
  ['that stores nothing', writing(() => written), /a loaded record differs from the written one/],
  [
    'that loses the session',
    changing((record) => ({ ...record, session: 1 })),
    /a loaded record differs from the written one/,
  ],
  [
    'that loses the settled position',
    changing(({ settled: _, ...record }) => record),
    /a loaded record differs from the written one/,
  ],
  [
    'that adds a settled position',
    changing((record) => ({ ...record, settled: record.settled ?? { ledgerId: 0n, entryId: 0n } })),
    /a loaded record differs from the written one/,
  ],
  [
    'that loses the creation time of the segment',
    changing(({ createdAtMs: _, ...record }) => record),
    /a loaded record differs from the written one/,
  ],
  [
    'that loses the drained state',
    changing((record) => ({ ...record, drained: false })),
    /a loaded record differs from the written one/,
  ],
  [
    'that loses skipped positions',
    changing((record) => ({ ...record, skipped: [] })),
    /a loaded record differs from the written one/,
  ],
  [
    'that loses checkpoints',
    changing((record) => ({ ...record, checkpoints: new Map() })),
    /a loaded record differs from the written one/,
  ],
  [
    'that stores positions as floating-point numbers',
    changing(({ skipped, ...record }) => ({
      ...record,
      skipped: skipped.map(({ ledgerId, entryId }) => ({ ledgerId: BigInt(Number(ledgerId)), entryId })),
    })),
    /a loaded record differs from the written one/,
  ],
  [
    'that stores segment ids in 32 bits',
    changing(({ checkpoints, ...record }) => ({
      ...record,
      checkpoints: new Map([...checkpoints].map(([id, position]) => [id >>> 0, position])),
    })),
    /a loaded record differs from the written one/,
  ],
  [
    'that loses its records at a restart',
    () => storeOn(new Map()),
    /another process does not load the written records/,
  ],
  [
    'that replaces all records at each write',
    writing((disk, changes) => {
      disk.clear();
      apply(disk, changes);
      return written;
    }),
    /a write changes other records than those that it names/,
  ],
  [
    'that never removes a record',
    writing((disk, changes) => storeOn(disk).write(new Map([...changes].filter(([, record]) => record !== undefined)))),
    /a write changes other records than those that it names/,
  ],
  [
    'that removes records only until a restart',
    (disk) => {
      const cache: Disk = new Map(disk);
      const { load, write } = storeOn(cache);
      return {
        load,
        write: (changes) => {
          apply(disk, new Map([...changes].filter(([, record]) => record !== undefined)));
          return write(changes);
        },
      };
    },
    /another process does not load a change or a removal/,
  ],
  [
    'that stores objects without copying them',
    writing((disk, changes) => {
      const fenced = laterOn(disk, changes);
      if (fenced !== undefined) return fenced;
      apply(disk, changes);
      for (const [id, record] of changes) if (record !== undefined) disk.set(id, record);
      return written;
    }),
    /a stored record changes together with the object that it was written from/,
  ],
  ['that returns its own map', (disk) => ({ ...storeOn(disk), load: async () => disk }), /changes with a later write/],
  [
    'without fencing',
    writing((disk, changes) => {
      apply(disk, changes);
      return written;
    }),
    /a write with an older session is accepted/,
  ],
  [
    'whose fencing does not survive a restart',
    (disk) => {
      const seen: Disk = new Map();
      return {
        ...storeOn(disk),
        write: async (changes) => {
          const fenced = laterOn(seen, changes);
          if (fenced !== undefined) return fenced;
          apply(seen, changes);
          apply(disk, changes);
          return written;
        },
      };
    },
    /a write with an older session is accepted/,
  ],
  [
    'that reports a wrong session',
    writing(async (disk, changes) => {
      const answer = await storeOn(disk).write(changes);
      return answer.type === 'written' ? answer : { type: 'fenced', session: 1 };
    }),
    /a refused write does not report the stored session/,
  ],
  [
    'that stores the records of a refused write',
    writing((disk, changes) => {
      const fenced = laterOn(disk, changes);
      apply(disk, changes);
      return fenced ?? written;
    }),
    /a refused write has changed a record/,
  ],
  [
    'that lets each session write only once',
    writing((disk, changes) => {
      const session = disk.get(1)?.session;
      const isSame = session === 3 && session === changes.get(1)?.session;
      return isSame ? { type: 'fenced', session } : storeOn(disk).write(changes);
    }),
    /a session cannot write twice/,
  ],
  [
    'that accepts writes only from the first session',
    writing((disk, changes) => {
      const session = disk.get(1)?.session;
      const isOther = session === 3 && session !== changes.get(1)?.session;
      return isOther ? { type: 'fenced', session } : storeOn(disk).write(changes);
    }),
    /a write with a newer session is refused/,
  ],
  [
    'that keeps the old session after a takeover',
    writing((disk, changes) => {
      const isTakeover = disk.get(1)?.session === 3 && changes.get(1)?.session === 4;
      return isTakeover ? written : storeOn(disk).write(changes);
    }),
    /a record does not belong to the newer session after its write/,
  ],
  [
    'that reports a session that is not stored',
    writing(async (disk, changes) => {
      const answer = await storeOn(disk).write(changes);
      return answer.type === 'fenced' && changes.size > 1 ? { type: 'fenced', session: 9 } : answer;
    }),
    /a refused write reports a session that is not stored/,
  ],
  [
    'that leaves part of a refused write on disk',
    (disk) => {
      const cache: Disk = new Map(disk);
      const { load, write } = storeOn(cache);
      return {
        load,
        write: (changes) => {
          if (laterOn(disk, changes) === undefined || changes.size > 1) apply(disk, new Map([...changes].slice(0, 4)));
          return write(changes);
        },
      };
    },
    /another process loads some records of a refused write/,
  ],
  [
    'that writes all records before the refused one',
    writing((disk, changes) => {
      for (const change of changes) {
        const fenced = laterOn(disk, new Map([change]));
        if (fenced !== undefined) return fenced;
        apply(disk, new Map([change]));
      }
      return written;
    }),
    /a refused write has stored some of its records/,
  ],
  [
    'that writes all records except the refused ones',
    writing((disk, changes) => {
      const taken = [...changes].filter((change) => laterOn(disk, new Map([change])) === undefined);
      apply(disk, new Map(taken));
      return taken.length > 0 ? written : (laterOn(disk, changes) ?? written);
    }),
    /a write is accepted although one of its segments belongs to a newer session/,
  ],
  [
    'that refuses to remove a record of a later session',
    writing((disk, changes) => {
      const removed = [...changes].find(([segmentId, record]) => record === undefined && disk.has(segmentId));
      const session = disk.get(removed?.[0] ?? -1)?.session ?? 0;
      return session > 5 ? { type: 'fenced', session } : storeOn(disk).write(changes);
    }),
    /the removal of a record is refused/,
  ],
  [
    'that replaces a removed record by an empty one',
    writing((disk, changes) => {
      const emptied = [...changes].map(([id, record]): [number, CursorRecord | undefined] => {
        const session = disk.get(id)?.session ?? 0;
        return record !== undefined || session < 9
          ? [id, record]
          : [id, { session, drained: false, skipped: [], checkpoints: new Map() }];
      });
      return storeOn(disk).write(new Map(emptied));
    }),
    /a removed record is still loaded/,
  ],
  [
    'that refuses to remove one record and write another together',
    writing((disk, changes) => {
      const records = [...changes.values()];
      const isMixed = records.includes(undefined) && records.some((record) => record?.settled?.entryId === 3n);
      return isMixed ? { type: 'fenced', session: 1 } : storeOn(disk).write(changes);
    }),
    /a write with a removal is refused/,
  ],
  [
    'that checks the session long before it stores the record',
    writing(async (disk, changes) => {
      const fenced = laterOn(disk, changes);
      await soon();
      if (fenced === undefined) apply(disk, changes);
      return fenced ?? written;
    }),
    /of concurrent writes, the one with the newest session is not stored/,
  ],
  [
    'that writes records one by one',
    writing(async (disk, changes) => {
      const fenced = laterOn(disk, changes);
      if (fenced !== undefined) return fenced;
      for (const change of changes) {
        apply(disk, new Map([change]));
        await laterSessionsSooner(change[1]);
      }
      return written;
    }),
    /two concurrent writes are both stored in part/,
  ],
  [
    'that writes fields one by one',
    writing(async (disk, changes) => {
      const fenced = laterOn(disk, changes);
      if (fenced !== undefined) return fenced;
      apply(disk, changes);
      for (const [segmentId, record] of changes) {
        if (record?.settled === undefined || changes.size !== 2) continue;
        await laterSessionsSooner(record);
        disk.set(segmentId, { ...(disk.get(segmentId) ?? record), settled: record.settled });
      }
      return written;
    }),
    /a record mixes the fields of two writes/,
  ],
])('the acceptance suite for CursorStore rejects a faulty store, one %s', async (_, broken, rule) => {
  expect(await verdict(broken)).toMatch(rule);
});

it('the acceptance suite for CursorStore accepts a correct store', async () => {
  expect(await verdict(storeOn)).toBe('accepted');
});
