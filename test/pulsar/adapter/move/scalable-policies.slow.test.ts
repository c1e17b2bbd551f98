/** The policies that a scalable topic has itself since Pulsar 5.0.2. */

import { expect, it } from 'vitest';
import { backlogRoom } from '../../../../src/pulsar/adapter/connection/backlog-room.js';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/index.js';
import { addressesOf } from '../../../world/on-model.js';
import { pass } from '../../classic/stage.js';
import { DESTINATION, onMove, SOURCE } from './three-clusters.js';

const has = (text: string) => expect.stringContaining(text);
const CUTOVER = `cutover ${SOURCE}`;
const OPTIONS = {
  from: 'scalable',
  to: 'scalable',
  settings: { hasTopicPolicies: true, hasScalablePolicies: true },
} as const;
const retention = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 };
const delayedDelivery = { active: true, tickTime: 1_000, maxDeliveryDelayInMillis: 5_000 };
const OWN = { retention, delayedDelivery, messageTTL: 86_400, maxMessageSize: 9_000 };

it('a move carries the retention before its first copy, and the other policies at its cut-over', () =>
  onMove(OPTIONS, async (move) => {
    const { disk } = move.stage.broker('east');
    disk.namespaces.set('geo/shop', {});
    move.stage.broker('old').disk.topicPolicies.set(SOURCE, OWN);
    Object.assign(move.settings, { copyAttributes: true, accept: ['publishOrder'] });
    await move.start();
    expect(disk.topicPolicies.get(DESTINATION)).toEqual({ retention });
    expect((await move.call(CUTOVER))[0]).toBe(0);
    expect(disk.topicPolicies.get(DESTINATION)).toEqual(OWN);
  }));

it.each([
  ['without copyAttributes', false],
  ['to Pulsar 5.0.1', true],
])('the cut-over of a move %s stops at the retention of the topic', (_, isOld) =>
  onMove(OPTIONS, async (move) => {
    move.stage.broker('east').disk.namespaces.set('geo/shop', {});
    Object.assign(move.stage.broker('east').settings, { hasScalablePolicies: !isOld });
    move.stage.broker('old').disk.topicPolicies.set(SOURCE, { retention });
    move.settings.copyAttributes = isOld;
    await move.start();
    expect(await move.call(CUTOVER)).toEqual([1, has('the policy retention of the topic')]);
  }),
);

it('a created topic gets them, and check names a limit of delays that only the destination has', () =>
  onMove(OPTIONS, async (move) => {
    const east = move.stage.broker('east');
    east.controller.create(DESTINATION, 1);
    east.disk.topicPolicies.set(DESTINATION, OWN);
    move.config = {
      topics: { [DESTINATION]: { createTopics: true, copyAttributes: true, directions: ['east -> west'] } },
    };
    await move.start();
    expect(move.stage.broker('west').disk.topicPolicies.get(DESTINATION)).toEqual(OWN);
    expect((await move.call('check'))[1]).not.toContain('a delivery delay');
    east.disk.topicPolicies.clear();
    expect((await move.call('check'))[1]).toContain('a delivery delay may be at most 5000 ms');
  }));

it.each([
  [60, false],
  [86_400, true],
])('a time to live of %s s leaves room for shared cursor writes: %s', (messageTTL, hasRoom) =>
  onMove(OPTIONS, async (move) => {
    move.stage.broker('old').disk.topicPolicies.set(SOURCE, { messageTTL });
    const ask = backlogRoom(new PulsarAdmin({ urls: [addressesOf('old').adminUrl] }), `topic://${SOURCE}`);
    for (const _ of ['namespace', 'topic']) {
      ask();
      await pass();
    }
    expect(ask()).toBe(hasRoom);
  }),
);

it('a move carries the permissions of a scalable topic, and its fence takes the right to produce until an undo', () =>
  onMove(OPTIONS, async (move) => {
    const [old, east] = [move.stage.broker('old'), move.stage.broker('east')];
    const app = ['consume', 'produce'];
    old.setRights(SOURCE, 'app', app);
    move.settings.copyAttributes = true;
    await move.start();
    expect((await move.call(CUTOVER))[0]).toBe(0);
    expect([old.disk.rights.get(SOURCE), east.disk.rights.get(DESTINATION)]).toEqual([{ app: ['consume'] }, { app }]);
    expect((await move.call(`${CUTOVER} --undo`))[0]).toBe(0);
    expect(old.disk.rights.get(SOURCE)).toEqual({ app });
  }));

it('a move takes the dead-letter topic of client 5 along, and names an auto-scale policy without stopping', () =>
  onMove(OPTIONS, async (move) => {
    const old = move.stage.broker('old');
    old.controller.create(`${SOURCE}-DLQ`, 1);
    Object.assign(old.disk.scalables.get(SOURCE) ?? {}, { autoScalePolicy: { enabled: false, maxSegments: null } });
    await move.start();
    const [code, text] = await move.call(`${CUTOVER} --verbose`);
    expect([code, text]).toEqual([0, has('left behind: the policy autoScalePolicy of the topic (enabled: false)')]);
    expect(text).toContain(`Start producers and consumers on ${DESTINATION}-DLQ`);
  }));
