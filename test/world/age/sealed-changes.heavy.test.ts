/** A follower on Pulsar spares sealed segments, and still notices what happens to them. */
import { expect, it } from 'vitest';
import type { FollowedSubscription } from '../../../src/index.js';
import type { Broker } from '../broker/broker.js';
import type { Consumer, Subscription } from '../broker/subscription.js';
import { BILLING } from '../plan/mix.js';
import { TOPIC } from '../plan/plain.js';
import { onPulsar, type PulsarStage } from './on-pulsar.js';
import { growOld, traffic } from './scenes.js';

const MINUTE_MS = 60_000;

function onOldTopic(script: (stage: PulsarStage, active: Broker, standby: Broker) => Promise<void>): Promise<void> {
  return onPulsar({ syncs: true }, async (stage) => {
    await growOld(stage, 7);
    await stage.pass(MINUTE_MS);
    const { world } = stage;
    expect(backlogOn(world.broker('b'))).toBe(0);
    await script(stage, world.broker('a'), world.broker('b'));
    // The judges object if isthmus acknowledges a message that no consumer has processed.
    expect([...world.violations.values()]).toEqual([]);
  });
}

const subscriptionsOn = ({ controller }: Broker) =>
  controller.segmentsOf(TOPIC).flatMap(({ subscriptions }) => subscriptions.get(BILLING) ?? []);
const backlogOn = (broker: Broker) => subscriptionsOn(broker).reduce((sum, { backlog }) => sum + backlog, 0);

/** Moves the subscription of the oldest sealed segment with entries back to its first entry. */
function seekInSealed(broker: Broker): Subscription {
  const topic = broker.controller.segmentsOf(TOPIC).find((one) => one.isTerminated && one.ledgers.entries.length > 0);
  const [subscription, first] = [topic?.subscriptions.get(BILLING), topic?.ledgers.entries[0]];
  if (subscription === undefined || first === undefined) throw new Error('no sealed segment has an entry');
  subscription.seek(first.position);
  expect(subscription.backlog).toBeGreaterThan(0);
  return subscription;
}

async function lineOf({ world }: PulsarStage): Promise<FollowedSubscription | undefined> {
  let line: FollowedSubscription | undefined;
  world.program('p1').askStatus(({ topics }) => {
    line = topics[0]?.subscriptions[0];
  });
  await world.loop.run(0);
  return line;
}

it('the mirror is advanced again after a seek on one of its sealed segments', () =>
  onOldTopic(async (stage, _, standby) => {
    seekInSealed(standby);
    await stage.send();
    await stage.pass(MINUTE_MS);
    expect(backlogOn(standby)).toBe(0);
  }));

it('a seek on a sealed segment of the active cluster is reported, because a failover would skip those messages', () =>
  onOldTopic(async (stage, active) => {
    stage.world.consumers.get(TOPIC)?.pause(10 * MINUTE_MS);
    seekInSealed(active);
    await stage.pass(2 * MINUTE_MS);
    expect(await stage.problems()).toEqual(['failoverAtRisk']);
  }));

it('syncing stops if a consumer acknowledges only on a sealed segment of the mirror', () =>
  onOldTopic(async (stage, _, standby) => {
    const subscription = seekInSealed(standby);
    const consumer: Consumer = {
      ...{ clientVersion: 'Java', address: 'elsewhere', permits: 1_000 },
      ...{ onEndOfTopic: () => undefined, onClosed: () => undefined },
      onEntry: ({ position }) => subscription.acknowledgeUpTo(position, consumer),
    };
    subscription.add(consumer, 'Exclusive');
    subscription.deliverSoon();
    await stage.pass(MINUTE_MS / 4);
    expect([subscription.backlog, (await lineOf(stage))?.state]).toEqual([0, 'stopped']);
  }));

/** Seals the active segments, restores the time before that, and seals them again with more entries. */
async function sealAgainAfterRestore(stage: PulsarStage, broker: Broker, side: 'source' | 'others'): Promise<void> {
  const backup = structuredClone(broker.disk);
  await stage.changeLayout(side);
  await stage.pass(MINUTE_MS / 2);
  stage.world.interrupt(broker, 'killed', 1_000);
  broker.disk = backup;
  await stage.pass(MINUTE_MS / 2);
  await traffic(stage, MINUTE_MS / 4);
  await stage.changeLayout(side);
  await stage.send();
  await stage.pass(2 * MINUTE_MS);
}

it('the mirror passes the new end of a segment that a restore of the standby has reopened', () =>
  onOldTopic(async (stage, _, standby) => {
    await sealAgainAfterRestore(stage, standby, 'others');
    expect([await stage.missing(), backlogOn(standby)]).toEqual([0, 0]);
  }));

it('a restore that reopens segments of the active cluster is reported, and their new entries are copied', () =>
  onOldTopic(async (stage, active) => {
    await sealAgainAfterRestore(stage, active, 'source');
    expect(await stage.problems()).toContain('clusterWentBack');
    expect(await stage.missing()).toBe(0);
  }));
