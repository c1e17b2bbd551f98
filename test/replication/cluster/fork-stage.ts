/** East sends the topic "t" to west. The history of east's store can fork: by a second store with its name, or by a failover. */
import { createLayout } from '../../../src/replication/index.js';
import type { MemoryStoreOptions, Snapshot } from './memory-store.js';
import { newStage, StageCluster, watch } from './stage.js';

const TOPIC = { name: 't', generation: 0 };
/** A clock that stands still makes positions plain offsets. */
export const OFFSETS = { now: () => 1 };

/** With `isRebatched`, west has three segments, so each batch travels in parts. */
export async function newForkStage(options: MemoryStoreOptions<string> & { readonly isRebatched?: boolean }) {
  const stage = newStage(['east', 'west'], options);
  const { east, west, time, pass } = stage;
  await pass(3_600_000);
  east.create('t');
  if (options.isRebatched) west.create('t', createLayout({ segments: 3, buckets: 2, nowMs: 1 }));
  east.to('west').delayMs = 30;
  west.start();
  east.start();
  await pass(1_000);
  const waits = new Map<string, ReturnType<typeof watch>>();
  let count = 0;

  const fork = {
    ...stage,
    /** Writes one batch with three keys, and calls `untilCopied` for it if the cluster runs. */
    write(cluster = east, { waits: isAwaited = true } = {}): string {
      const number = count++;
      const batch = ['anna', 'carla', 'dan'].map((key) => `${key}=${String(number).padStart(4, '0')}`).join(',');
      const write = cluster.produce('t', batch);
      if (isAwaited) waits.set(batch, watch(cluster.replication.untilCopied(write)));
      return batch;
    },

    async writeMany(times: number, everyMs: number, writeOptions?: { waits: boolean }): Promise<string[]> {
      const batches: string[] = [];
      for (let i = 0; i < times; i++) {
        batches.push(fork.write(east, writeOptions));
        await pass(everyMs);
      }
      return batches;
    },

    /** Starts a second store with the name east. It is nearer to west, so its requests overtake those of east. */
    startTwin(snapshot?: Snapshot<string>): StageCluster {
      const twin = new StageCluster('east', { time, clusters: new Map([['west', west]]) }, options);
      if (snapshot === undefined) twin.create('t');
      else twin.store.restore(snapshot);
      twin.to('west').delayMs = 2;
      twin.start();
      return twin;
    },

    /** The messages that west has got from these batches, or lacks, or has twice. */
    arrivalOf(batches: readonly string[]) {
      const arrived = west.store.data('t').flatMap((batch) => batch.split(','));
      const wanted = new Set(batches.flatMap((batch) => batch.split(',')));
      const byKey = Map.groupBy(
        arrived.filter((message) => wanted.has(message)),
        (message) => message.split('=')[0],
      );
      const has = new Set(arrived);
      return {
        missing: batches.filter((batch) => !batch.split(',').every((message) => has.has(message))),
        repeats: arrived.length - has.size,
        isInOrder: [...byKey.values()].every((messages) => String(messages) === String(messages.toSorted())),
      };
    },

    /** The batches whose `untilCopied` is in this state. */
    waitsIn: (state: 'pending' | 'resolved' | 'rejected') =>
      [...waits].flatMap(([batch, wait]) => (wait.state === state ? batch : [])),

    /** Deletes what the replication of east allows. */
    retain(): void {
      const upTo = east.replication.deletableUpTo(TOPIC);
      if (upTo !== undefined) east.store.trim('t', upTo);
    },
  };
  return fork;
}

export type ForkStage = Awaited<ReturnType<typeof newForkStage>>;

export const WHOLE = { missing: [], repeats: 0, isInOrder: true };
