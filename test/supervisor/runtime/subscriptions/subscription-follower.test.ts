/** Tests what the follower reports. The simulator tests what it acknowledges. */
import { expect, it } from 'vitest';
import { SubscriptionFollower, type SubscriptionTopic } from '../../../../src/supervisor/runtime/index.js';
import { SwitchingWorld } from '../../../testing/simulator/switching/world.js';

/** Follows subscriptions for two simulated minutes on idle clusters that have only the subscription `app`. */
async function follow(subscriptions: readonly string[], startAt?: 'latest') {
  const world = new SwitchingWorld(1, () => undefined);
  world.isBusy = false;
  world.attach(false);
  const check = (name: string) => {
    if (name !== 'app') throw new Error(`no subscription ${name}`);
    return name;
  };
  const topic: SubscriptionTopic = {
    directions: world.topic.directions,
    cluster(name) {
      const port = world.topic.cluster(name);
      return (
        port && {
          ...port,
          consumers: async (one) => port.consumers(check(one)),
          observe: async (one) => port.observe(check(one)),
        }
      );
    },
  };
  const [from, to = ''] = [world.home.name, world.clusters.find((one) => one !== world.home)?.name];
  const failures: string[] = [];
  const onFailure = (name: string, reason: string) => failures.push(`${name}: ${reason}`);
  const follower = new SubscriptionFollower({ topic, from, to, clock: world.clock, onFailure });
  follower.change(subscriptions, startAt);
  await world.run(120_000);
  return {
    failures,
    lines: follower.lines().map(({ subscription, repeats, failure }) => [subscription, repeats, failure]),
  };
}

it('a misspelt subscription is reported once, and the other subscriptions are still prepared for failover', async () => {
  expect(await follow(['apq', 'app'])).toEqual({
    failures: ['apq: no subscription apq'],
    lines: [
      ['apq', undefined, 'no subscription apq'],
      ['app', 0, undefined],
    ],
  });
});

it('no subscription is prepared for failover if the topic is replicated with startAt latest', async () => {
  const { lines } = await follow(['app'], 'latest');
  expect(lines).toEqual([['app', undefined, expect.stringContaining('need startAt: earliest')]]);
});
