/** Two processes of the example copy a topic through kills, splits, a merge, added partitions and a restore. */
import { isDeepStrictEqual } from 'node:util';
import { end } from './cluster.js';
import { EXACT, type Replicator, type Servers, Stage } from './stage.js';

/** Calls `say` after each event, when SQL has found each record once and in the order of its key. Otherwise it throws. */
export async function tellStory(servers: Servers, say: (event: string, records: number) => void): Promise<void> {
  const stage = await Stage.open(servers, 'orders');
  const judge = async (event: string) => {
    const verdict = await stage.verdict();
    if (!isDeepStrictEqual(verdict, EXACT)) throw new Error(`${event}: the table is wrong: ${JSON.stringify(verdict)}`);
    say(event, stage.wanted.size);
  };
  const hasPartitions = (count: number, ...all: readonly Replicator[]) =>
    stage.until(`${count} partitions in each process`, () =>
      all.every(({ lines }) =>
        lines.findLast((line) => /^\d/.test(line))?.startsWith(`${count} partitions: 0 starting`),
      ),
    );
  try {
    await stage.call('create', { partitions: 6 });
    for (const transaction of ['commit', 'abort', 'commit'] as const) await stage.send(1_000, { transaction });
    let alone = stage.start();
    await judge('a process copies two transactions, and leaves out an aborted one');

    for (let kills = 0; kills < 4; kills++) {
      const [sending, before] = [stage.send(4_000, { rate: 2_000 }), await stage.count()];
      // Until the kill, two processes copy the same partitions.
      const next = stage.start();
      await hasPartitions(6, next);
      await stage.until('more records', async () => (await stage.count()) > before);
      const segments = await stage.segments();
      const isMerge = kills === 3;
      await Promise.all([
        stage.reshape(segments.slice(kills, kills + (isMerge ? 2 : 1)), isMerge ? 1 : 2),
        end(alone.child),
      ]);
      await sending;
      alone = next;
    }
    await judge('four processes are killed under load, during three splits and a merge');

    await end(alone.child, 'SIGTERM');
    const [first, second] = [stage.start('--group', 'orders'), stage.start('--group', 'orders')];
    await hasPartitions(3, first, second);
    await stage.call('grow', { partitions: 8 });
    await stage.send(2_000);
    await hasPartitions(4, first, second);
    await judge('a group of two processes divides the partitions, and then two added ones');

    const restore = await servers.postgres.backUp();
    await stage.reshape((await stage.segments()).slice(0, 1), 2);
    await stage.send(2_000);
    await judge('a segment splits after a backup');
    await end(first.child);
    await restore();
    await hasPartitions(8, second);
    await judge('PostgreSQL is restored from that backup, and one member of the group is killed');
  } finally {
    await stage.close();
  }
}
