/** A lost or restored cluster, while the others have several nodes. */
import { expect, it } from 'vitest';
import { withNodes } from './nodes-stage.js';
import { newRegions } from './region-stage.js';

const TOPICS = ['a', 'b'];

/** The node `one` of the chosen cluster sends the topic `a`, and the node `two` sends `b`. */
async function started(name: 'east' | 'west') {
  const stage = newRegions({ namesChanges: true, hasLives: true });
  const others = [stage.east, stage.west, stage.north].filter((cluster) => cluster.name !== name);
  const site = withNodes(stage[name], 'north', stage.time);
  site.create('a', 'one');
  site.create('b', 'two');
  const peers = Object.fromEntries(others.map((other) => [other.name, stage[name].peer(other.name)]));
  const [one, two] = [site.start('one', { peers }), site.start('two', { peers })];
  for (const other of others) other.start();
  await stage.pass(3_000);
  for (const topic of TOPICS) stage.east.produce(topic, 'first');
  await stage.pass(3_000);
  return { ...stage, site, one, two };
}

it.each(['stop', 'kill'] as const)('survivors that differ are not healthy after a %s of the owner', async (end) => {
  const { east, north, one, two, pass, settle } = await started('west');
  east.to('north').isDown = true;
  east.produce('b', 'only on west');
  await pass(3_000);
  east.stop();
  east.isDown = true;
  for (const replication of [one, north.replication]) await settle(replication.removePeer('east'));
  await pass(30_000);
  const difference = [expect.stringContaining('sendCopiesOf("east")')];
  expect([one.status().problems, two.status().problems]).toEqual([[], difference]);

  two[end]();
  await pass(30_000);
  expect(one.status().problems).toEqual(difference);
  await settle(one.sendCopiesOf('east'));
  await pass(10_000);
  expect(one.status().problems).toEqual([]);
});

/** East has lost its last writes, which only west has. West returns them through the node `one`. */
async function returned() {
  const stage = await started('east');
  const { east, west, north, site, one, two, pass, settle } = stage;
  const backup = east.store.snapshot();
  east.to('north').isDown = true;
  for (const topic of TOPICS) east.produce(topic, 'lost');
  await pass(3_000);
  east.store.restore(backup);
  east.to('north').isDown = false;
  await pass(90_000);
  const alarm = [expect.stringContaining('Call sendCopiesOf with the name of this cluster')];
  expect([one.status().problems, two.status().problems]).toEqual([alarm, alarm]);
  site.balancer.pick = () => one;
  await settle(west.replication.sendCopiesOf('east', { peer: 'east' }));
  return { ...stage, onNorth: () => TOPICS.map((topic) => north.store.data(topic).join()) };
}

it('each node passes on the messages that have come back through one node, and ends its alarm', async () => {
  const { one, two, pass, onNorth } = await returned();
  await pass(30_000);
  expect(onNorth()).toEqual(['first,lost', 'first,lost']);
  expect([one.status().problems, two.status().problems]).toEqual([[], []]);
});

it('the next owner passes them on if that node dies at once', async () => {
  const { site, one, two, pass, onNorth } = await returned();
  one.kill();
  site.balancer.pick = () => two;
  await pass(30_000);
  expect(onNorth()).toEqual(['first,lost', 'first,lost']);
});
