/** The standby has producers, and the active cluster deletes their consumed copies before isthmus has read them. */
import { describe, expect, it } from 'vitest';
import { routeBetween } from '../../../world/broker/replication.js';
import { cursorName } from '../../../world/broker/replicator.js';
import { onStage, type Site, type Stage, TOPIC, wait } from './standby-stage.js';

function story(title: string, script: (stage: Stage) => Promise<void>, hasNorth = false) {
  it(title, () => onStage({ partitions: 0, retains: false, hasNorth }, script), 60_000);
}

function replicateTo(site: Site, ...replication: string[]): void {
  site.setPolicies({ replication });
  site.broker.checkReplication();
}

/** Consumers process all messages, and their cluster deletes them. */
async function consumeAndDelete(site: Site): Promise<void> {
  await wait(15);
  site.consume();
  deleteLedgers(site);
}

function deleteLedgers(site: Site): void {
  for (const partition of site.partitions) {
    partition.roll();
    partition.trim();
  }
}

/** isthmus has synced some messages, by default of the standby's producers, and is down. */
async function beginOutage({ east, west, run }: Stage, producer = west): Promise<void> {
  const program = run({ active: 'east' });
  east.connect();
  producer.publish('first', 50);
  await wait(2);
  east.consume();
  await wait(80);
  expect(west.open).toEqual([]);
  await program.stop();
}

async function switchOffFor(count: number, site: Site, ...others: string[]): Promise<void> {
  replicateTo(site, site.broker.name, ...others);
  site.publish('lost', count);
  await wait(2);
  replicateTo(site, site.broker.name, 'east', ...others);
}

/** Returns the function that ends the cut. */
async function cutRoute(network: Stage['network']): Promise<() => void> {
  const route = routeBetween(network, 'west', 'east');
  route.cut(true);
  const unblock = route.block();
  await wait(2);
  return unblock;
}

async function clearBacklogOf(count: number, { west, network }: Stage): Promise<void> {
  const unblock = await cutRoute(network);
  west.publish('lost', count);
  west.partitions[0]?.subscriptions.get(cursorName('east'))?.clear();
  unblock();
}

/** Starts isthmus. Consumers on the active cluster end the doubt that a load of the standby has raised. */
async function resume({ east, run }: Stage): Promise<void> {
  run({ active: 'east' });
  await wait(20);
  east.publish('new', 1);
  east.consume();
  await wait(40);
}

const LOST = ['lost0', 'lost1', 'lost2'];

describe('after an outage of isthmus, a mirror', () => {
  story('keeps and reports the messages from a time without a replicator, also after a load', async (stage) => {
    const { east, west, run } = stage;
    await beginOutage(stage);
    await switchOffFor(3, west);
    west.unload();
    west.publish('later', 2);
    await consumeAndDelete(east);
    const program = run({ active: 'east' });
    await wait(20);
    east.publish('new', 1);
    east.consume();
    await wait(100);
    expect(west.open).toEqual(LOST);
    expect(program.status().problems).toMatchObject([{ code: 'standbyKeepsMessages' }]);
  });

  story("keeps the messages that an operator has cleared from the replicator's backlog", async (stage) => {
    const { east, west, run } = stage;
    await beginOutage(stage);
    await clearBacklogOf(3, stage);
    await consumeAndDelete(east);
    const program = run({ active: 'east' });
    await wait(40);
    expect(west.open).toEqual(LOST);
    // The counters end with a load, and the stored mark does not.
    await program.stop();
    west.unload();
    await resume(stage);
    expect(west.open).toEqual(LOST);
  });

  for (const [producer, kind] of [
    ['west', 'later'],
    ['east', 'first'],
  ] as const) {
    story(`keeps ${kind} messages of its cluster that were cleared before a load reset the counter`, async (stage) => {
      await beginOutage(stage, stage[producer]);
      await clearBacklogOf(3, stage);
      stage.west.unload();
      await consumeAndDelete(stage.east);
      await resume(stage);
      expect(stage.west.open).toEqual(LOST);
    });
  }

  story('keeps cleared messages although the ledger of its stored count is deleted', async (stage) => {
    await beginOutage(stage);
    deleteLedgers(stage.west);
    await clearBacklogOf(3, stage);
    await consumeAndDelete(stage.east);
    await resume(stage);
    expect(stage.west.open).toEqual(LOST);
  });

  story('gets the acknowledgements of a backlog that the replicator has sent after a load', async (stage) => {
    const { east, west, network } = stage;
    await beginOutage(stage);
    const unblock = await cutRoute(network);
    west.publish('waiting', 5);
    west.unload();
    unblock();
    west.publish('later', 5);
    await wait(60);
    await consumeAndDelete(east);
    await resume(stage);
    expect(west.open).toEqual([]);
  });

  story(
    'keeps the messages that a third cluster has sent only to the standby',
    async (stage) => {
      const { east, west, north, run } = stage;
      await beginOutage(stage);
      await switchOffFor(3, north, 'west');
      north.publish('later', 2);
      await consumeAndDelete(east);
      run({ active: 'east' });
      await wait(40);
      expect(west.open).toEqual(LOST);
    },
    true,
  );

  story('gets the acknowledgements of all messages that the replicator has sent', async (stage) => {
    const { east, west, run } = stage;
    await beginOutage(stage);
    west.publish('sent', 20);
    west.publish('local', 1, { replicateTo: ['west'] });
    await consumeAndDelete(east);
    run({ active: 'east' });
    await wait(20);
    expect(west.open).toEqual(['local0']);
  });
});

story('a switch acknowledges no message that the replicator has dropped', async (stage) => {
  const { east, west, command } = stage;
  await beginOutage(stage);
  await clearBacklogOf(3, stage);
  await consumeAndDelete(east);
  east.disconnect();
  expect(await command(`${TOPIC} billing --from east --to west --yes`)).toMatchObject({ code: 0 });
  expect(west.open).toEqual(LOST);
});
