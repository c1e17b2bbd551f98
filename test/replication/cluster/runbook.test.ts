/** The advice of docs/library/lost-cluster.md that needs minutes of waiting, or survivors with different retention. */
import { expect, it } from 'vitest';
import { tokenAt } from '../../../src/replication/index.js';
import { byKey, layoutWith, messagesOn, newRegions, readOn, TOPIC, write, written } from './region-stage.js';
import { FORMAT, type StageCluster } from './stage.js';

/** North has 40 of the 100 messages of east, east's backup has 80, and west has all. */
async function lostEast() {
  const stage = newRegions();
  const { east, west, north } = stage;
  for (const cluster of [east, west, north]) cluster.create(TOPIC, layoutWith(1));
  for (const cluster of [east, west, north]) cluster.start();
  write(east, 0, 40);
  await stage.pass(2_000);
  east.to('north').isDown = true;
  write(east, 40, 80);
  await stage.pass(2_000);
  const backup = east.store.snapshot();
  write(east, 80, 100);
  await stage.pass(2_000);
  east.stop();
  east.isDown = true;

  function startEastOn(rows: typeof backup): void {
    east.store.restore(rows);
    east.isDown = false;
    east.to('north').isDown = false;
    east.start();
  }
  async function send(from: StageCluster, peer: string, acceptGaps = false) {
    const [result] = await stage.settle(from.replication.sendCopiesOf('east', { peer, acceptGaps }));
    return result;
  }
  return { stage, east, west, north, backup, startEastOn, send };
}

/** Each batch has four messages. */
function deleteFirst({ store }: StageCluster, messages: number): void {
  store.trim(TOPIC, store.batches(TOPIC)[messages / 4 - 1]?.position);
}

it('both survivors name their difference within a minute of the loss', async () => {
  const { stage, west, north } = await lostEast();
  await stage.pass(60_000);
  for (const { replication } of [west, north])
    expect(replication.status().problems).toContainEqual(
      expect.stringContaining('Call sendCopiesOf("east") on "west"'),
    );
});

it('a gap that stays open is closed by the restored backup, and a second call brings the later messages', async () => {
  const { stage, east, west, north, backup, startEastOn, send } = await lostEast();
  deleteFirst(west, 60);
  expect(await send(west, 'north')).toMatchObject({ isComplete: false, topicsWithGaps: 1 });

  startEastOn(backup);
  for (const survivor of [west, north]) expect(await send(survivor, 'east')).toMatchObject({ isComplete: true });
  await stage.settle(east.replication.untilAllCopied());
  expect(await send(west, 'north')).toMatchObject({ isComplete: true, topicsWithGaps: 0 });

  for (const cluster of [east, north]) expect(byKey(messagesOn(cluster))).toEqual(written(['east', 0, 100]));
});

it('a rebuilt cluster gets all that any survivor has, if the survivor that names the lowest position gives up first', async () => {
  const { east, west, north, startEastOn, send } = await lostEast();
  await send(west, 'north');
  deleteFirst(west, 60);
  deleteFirst(north, 20);
  const positions = east.store.batches(TOPIC).map(({ position }) => `up to ${position.ledgerId}:${position.entryId} `);
  startEastOn({ topics: new Map(), state: undefined });

  expect((await send(west, 'east'))?.problems).toEqual([expect.stringContaining(String(positions[14]))]);
  expect((await send(north, 'east'))?.problems).toEqual([expect.stringContaining(String(positions[4]))]);
  for (const survivor of [north, west]) expect(await send(survivor, 'east', true)).toMatchObject({ isComplete: true });

  expect(byKey(messagesOn(east))).toEqual(written(['east', 20, 100]));
});

it('a consumer on a renamed cluster repeats nothing with a token from the positions of its last page', async () => {
  const { east } = newRegions();
  east.create(TOPIC);
  write(east, 0, 16);
  const last = await readOn(east);
  write(east, 16, 20);

  const token = await tokenAt(east.store, TOPIC, { cluster: 'paris', format: FORMAT, positions: last.positions });

  expect((await readOn(east, { cluster: 'paris', token })).batches).toHaveLength(1);
  expect((await readOn(east, { cluster: 'paris', token: last.token })).batches).toHaveLength(5);
});
