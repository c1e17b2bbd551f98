/** The law of `forwardTopic`. */
import * as fc from 'fast-check';
import type { TopicShard } from '../../forwarding/core/index.js';
import { contains, cutRange, FULL_RANGE, overlaps } from '../../modules/ring/index.js';
import { check, needed } from '../suite/index.js';
import { type Forwarding, type Item, Store } from './forwarding-model.js';
import type { Law } from './law.js';
import type { Inputs } from './spans.js';

/** A loop that has waited so often, mostly for 100 ms, does not get on. */
const MAX_WAITS = 20_000;
const SLOW_READ_WAITS = 4;

export function topicLaw(tested: Forwarding, law: Law, { cut, hashes, fault }: Inputs): void {
  const generation = fc.record({ boundaries: fc.constantFrom<number[]>([], [0x8000], [0x5555]), hashes });
  const inputs = fc.record({
    cut,
    generations: fc.array(generation, { minLength: 2, maxLength: 3 }),
    size: fc.integer({ min: 2, max: 6 }),
    faults: fc.array(fault, { maxLength: 8 }),
    senders: fc.constantFrom('one', 'rivals', 'children apart'),
    // How many records the store has at its backup, and how many more at its restore.
    backupAt: fc.nat(12),
    restoreAfter: fc.nat(12),
  });

  law(
    'a topic stores each record once, and parents before children, through faults and a restore',
    inputs,
    async (input) => {
      const store = new Store(tested, input.cut);
      const { shards, records } = topicOf(input.generations, input.size, store);
      const lists = {
        one: [shards],
        rivals: [shards, shards],
        'children apart': [true, false].map((isRoot) =>
          shards.filter(({ parents = [] }) => isRoot === (parents.length === 0)),
        ),
      }[input.senders];
      const signal = { aborted: false };
      let waits = 0;
      let lastError = 'none';
      const options = {
        signal,
        checkEveryMs: 300,
        wait: () => {
          check(++waits < MAX_WAITS, `the loop does not get on; its last error: ${lastError}`);
          return store.wait();
        },
        onError: ({ message }: Error) => {
          lastError = message;
        },
      };
      const loops = Promise.all(
        lists.map((list) =>
          needed(
            tested.forwardTopic?.(() => list, store, options),
            'forwardTopic',
          ),
        ),
      );
      const untilStored = async (count: number) => {
        while (store.log.length < Math.min(count, records.length) && !signal.aborted) await options.wait();
      };
      const story = async () => {
        await untilStored(input.backupAt);
        const restore = await store.backUp();
        store.faults = [...input.faults];
        await untilStored(store.log.length + input.restoreAfter);
        await restore();
        await untilStored(records.length);
      };
      const stop = () => {
        signal.aborted = true;
      };
      await Promise.all([loops.finally(stop), story().finally(stop)]);
      store.faults = [];
      for (const deliver of store.late) await deliver();
      await store.inTurn(async () => store.expect([{ records }]));
    },
  );
}

/** Each generation of shards replaces the one before. The ids of the records rise through all of them. */
function topicOf(
  generations: readonly { readonly boundaries: readonly number[]; readonly hashes: readonly (number | undefined)[] }[],
  size: number,
  store: Store,
) {
  const records: Item[] = [];
  const shards: TopicShard<Item>[] = [];
  let before: TopicShard<Item>[] = [];
  for (const [age, { boundaries, hashes }] of generations.entries()) {
    const written = hashes.map((hash = 0, i) => ({ source: 'a', hash, id: 100 * age + i }));
    before = cutRange(FULL_RANGE, boundaries).map((sourceRange): TopicShard<Item> => {
      const own = written.filter(({ hash }) => contains(sourceRange, hash));
      return {
        source: `${age}.${sourceRange.start}`,
        sourceRange,
        parents: before
          .filter((parent) => overlaps(parent.sourceRange ?? FULL_RANGE, sourceRange))
          .map(({ source, sourceRange }) => ({ source, sourceRange })),
        cursor: { startAfter: -1 },
        async read(after) {
          // The first generation is slow, so a child that does not wait for its parent overtakes it.
          for (let waits = 0; age === 0 && waits < SLOW_READ_WAITS; waits++) await store.wait();
          const rest = own.filter((record) => store.positionOf(record) > after);
          return { records: rest.slice(0, size), bytes: size, ended: rest.length <= size };
        },
      };
    });
    records.push(...written);
    shards.push(...before);
  }
  return { shards, records };
}
