/** Runs topic creators while topics change, calls fail and time passes in a random order, and checks the calls that they send. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { CreationPolicy } from '../../../../src/supervisor/core/topic-creation/index.js';
import type { AdminCall, AdminFault, MemoryTopicAdmins } from '../../../support/memory-topic-admins.js';
import { arbPolicy } from './shapes.js';
import { createOn, creationsOf, ISTHMUS, PLAIN, partitioned, scalable, Turns, topic } from './turns.js';

type Happening =
  | { readonly type: 'turns'; readonly drawn: readonly number[] }
  | { readonly type: 'time' | 'lost' | 'permit' | 'check' }
  | {
      readonly type: 'operator';
      readonly cluster: 'a' | 'b';
      readonly what: keyof typeof OPERATIONS;
      readonly count: number;
    };

/** The operator actions that the test picks at random, such as creating or deleting topics and partitions. */
const OPERATIONS = {
  createPlain: (admins: MemoryTopicAdmins, cluster: string) => createOn(admins, cluster, PLAIN),
  createPartitioned: (admins: MemoryTopicAdmins, cluster: string, count: number) =>
    createOn(admins, cluster, partitioned(count)),
  expand: (admins: MemoryTopicAdmins, cluster: string, count: number) =>
    createOn(admins, cluster, { type: 'expandPartitions', partitions: count }),
  createScalable: (admins: MemoryTopicAdmins, cluster: string) => createOn(admins, cluster, scalable([0, 0x8000])),
  remove: async (admins: MemoryTopicAdmins, cluster: string) => admins.remove(cluster, topic),
  removeRecord: async (admins: MemoryTopicAdmins, cluster: string) => admins.remove(cluster, topic, { record: true }),
  removePartition: async (admins: MemoryTopicAdmins, cluster: string, count: number) =>
    admins.remove(cluster, topic, { partitions: [count - 1] }),
  orphan: async (admins: MemoryTopicAdmins, cluster: string, count: number) =>
    admins.place(cluster, topic, { partitions: [count] }),
};

const arbTurns = fc.record({
  type: fc.constant('turns' as const),
  drawn: fc.array(fc.nat(20), { minLength: 1, maxLength: 24 }),
});
function arbOperator(what = Object.keys(OPERATIONS) as (keyof typeof OPERATIONS)[]) {
  return fc.record({
    type: fc.constant('operator' as const),
    cluster: fc.constantFrom('a' as const, 'b' as const),
    what: fc.constantFrom(...what),
    count: fc.integer({ min: 1, max: 3 }),
  });
}
const arbHappening: fc.Arbitrary<Happening> = fc.oneof(
  { weight: 6, arbitrary: arbTurns },
  { weight: 2, arbitrary: fc.record({ type: fc.constantFrom('time' as const, 'lost', 'permit', 'check') }) },
  { weight: 2, arbitrary: arbOperator() },
);
const fault: AdminFault = { type: 'failed', failure: 'unavailable', reason: '503' };

/** Runs a topic creator through a sequence of events, and checks that at most one replicator runs at a time. */
async function liveThrough(turns: Turns, happenings: readonly Happening[], allowed: CreationPolicy): Promise<void> {
  const creator = turns.startCreator('a', 'b', allowed);
  for (const happening of happenings) {
    if (happening.type === 'turns') for (const drawn of happening.drawn) await turns.step(drawn);
    else if (happening.type === 'time') turns.passTime();
    else if (happening.type === 'check') creator.check();
    else if (happening.type === 'operator') {
      await OPERATIONS[happening.what](turns.admins, happening.cluster, happening.count);
    } else {
      const run = turns.replicators.at(-1)?.run;
      if (happening.type === 'lost') run?.lost();
      else void run?.permit(0);
    }
    if (turns.running('b') > 1) throw new Error('two replicators run at the same time');
  }
  await turns.stop();
  if (turns.running('b') > 0) throw new Error('a replicator still runs after its creator has stopped');
}

describe('topic creators in random sequences of events', () => {
  /** Random event sequences. Most begin by creating topics, so that the test does not exercise only missing topics. */
  const arbHappenings = fc
    .tuple(
      fc.oneof(
        fc.constant([]),
        fc.array(arbOperator(['createPartitioned', 'createPartitioned', 'removePartition']), {
          minLength: 4,
          maxLength: 6,
        }),
        fc.array(arbOperator(['createScalable']), { minLength: 1, maxLength: 2 }),
      ),
      fc.array(arbHappening, { minLength: 10, maxLength: 40 }),
    )
    .map(([first, rest]): Happening[] => [...first, ...rest]);

  it('if the policy forbids creation, a topic creator sends no call that creates a topic (B61 creation off)', async () => {
    const seen = new Set<string>();
    const law = async (happenings: readonly Happening[], allowed: CreationPolicy, faults: readonly boolean[]) => {
      let calls = 0;
      const turns = new Turns(() => (faults[calls++ % faults.length] === true ? fault : undefined));
      await liveThrough(turns, happenings, { ...allowed, createTopicToRemoteCluster: false });
      for (const { call, caller } of turns.admins.calls) if (caller === ISTHMUS) seen.add(call);
      expect(creationsOf(turns.admins)).toEqual([]);
    };
    const arbFaults = fc.array(
      fc.nat(9).map((n) => n === 0),
      { minLength: 7, maxLength: 13 },
    );
    await fc.assert(fc.asyncProperty(arbHappenings, arbPolicy, arbFaults, law), { numRuns: 100, seed: 61 });
    expect([...seen].sort()).toEqual(['names', 'namespace', 'partitions', 'segment', 'segments']);
  });

  it('two replicators never run at the same time, and the topic is looked up on both clusters before each call that creates it', async () => {
    const created = new Set<string>();
    const law = async (happenings: readonly Happening[], allowed: CreationPolicy) => {
      const turns = new Turns();
      await liveThrough(turns, happenings, { ...allowed, createTopicToRemoteCluster: true });
      const own = turns.admins.calls.filter(({ caller, cluster }) => caller === ISTHMUS && cluster === 'b');
      own.forEach(({ creates, call }, i) => {
        if (!creates) return;
        created.add(call);
        // The topic creator must look up the topic again between any two create requests.
        expect(lookBefore(own, i)).toEqual(expect.arrayContaining(['namespace', 'names', 'partitions', 'segments']));
      });
      expect(
        turns.admins.calls.filter(({ caller, creates, cluster }) => caller === ISTHMUS && creates && cluster === 'a'),
      ).toEqual([]);
    };
    await fc.assert(fc.asyncProperty(arbHappenings, arbPolicy, law), { numRuns: 100, seed: 370 });
    expect([...created].sort()).toEqual([
      'completePartitions',
      'createPartitioned',
      'createPlain',
      'createScalable',
      'expandPartitions',
    ]);
  });

  function lookBefore(calls: readonly AdminCall[], at: number): string[] {
    const before = calls.slice(0, at);
    const last = before.map(({ creates }) => creates).lastIndexOf(true);
    return before.slice(last + 1).map(({ call }) => call);
  }
});
