/** What the follower of classic topics reads and asks, and which properties it stores. */
import { afterEach, expect, it, vi } from 'vitest';
import { PulsarAdmin, TOO_LARGE } from '../../../src/adapters/pulsar/admin/index.js';
import { PulsarFollowedTopic } from '../../../src/adapters/pulsar/classic/followed-topic.js';
import { parseStored, propertiesOf } from '../../../src/adapters/pulsar/classic/stored-properties.js';
import { routeBetween } from '../../world/broker/replication.js';
import { onStage, wait } from './standby-stage.js';

vi.setConfig({ testTimeout: 60_000 });
afterEach(() => void vi.restoreAllMocks());

function countReads(): { entries: number } {
  const count = { entries: 0 };
  const { read } = PulsarFollowedTopic.prototype;
  vi.spyOn(PulsarFollowedTopic.prototype, 'read').mockImplementation(function (
    this: PulsarFollowedTopic,
    id,
    range,
    visit,
    signal,
  ) {
    return read.call(this, id, range, (entry) => ++count.entries > 0 && visit(entry), signal);
  });
  return count;
}

it('a new mirror begins after the retained messages without reading them, and keeps the backlog and a late original', () =>
  onStage({ partitions: 0 }, async ({ east, west, network, run }) => {
    east.publish('old', 3_000);
    await wait(30);
    routeBetween(network, 'west', 'east').block();
    west.publish('late', 1);
    east.publish('m', 20);
    east.consume('old2990', 'm19');
    await wait(5);
    const count = countReads();
    run();
    await wait(20);
    expect(west.open).toEqual(['late0', 'm19', 'old2990']);
    expect(count.entries).toBeLessThan(1_500);
  }));

it('an idle cursor with many gaps is not fetched in each round, and its next acknowledgement follows at once', () =>
  onStage({ partitions: 0 }, async ({ east, west, run }) => {
    const gaps = Array.from({ length: 600 }, (_, i) => `m${2 * i}`);
    east.connect();
    east.publish('m', 1_200);
    east.consume(...gaps);
    run();
    await wait(30);
    const fetches = vi.spyOn(PulsarFollowedTopic.prototype, 'partitions');
    await wait(80);
    expect([west.open.length, fetches.mock.calls.length]).toEqual([600, 0]);
    east.consume(...gaps.slice(0, -1));
    await wait(4);
    expect(west.open).toHaveLength(599);
  }));

it('the standby of an idle topic is asked in one of five rounds', () =>
  onStage({}, async ({ east, run }) => {
    east.connect();
    run();
    await wait(100);
    const fetches = vi.spyOn(PulsarFollowedTopic.prototype, 'partitions');
    await wait(60);
    expect(fetches.mock.contexts.filter((one) => (one as PulsarFollowedTopic).cluster === 'west')).toHaveLength(4);
  }));

it('a steady flow to a mirror costs one reading of each cluster in a round, and reads each entry once on each', () =>
  onStage({}, async ({ east, west, run }) => {
    const flow = async (prefix: string) => {
      for (let i = 0; i < 20; i++, await wait(3)) {
        east.publish(`${prefix}${i}.`, 2);
        east.consume('first0.0');
      }
    };
    east.connect();
    run();
    await flow('first');
    const count = countReads();
    const cursors = vi.spyOn(PulsarFollowedTopic.prototype, 'partitions');
    const statistics = vi.spyOn(PulsarFollowedTopic.prototype, 'subscriptions');
    await flow('second');
    expect([cursors.mock.calls.length, statistics.mock.calls.length, count.entries]).toEqual([40, 8, 80]);
    expect(west.open).toEqual(['first0.0']);
  }));

it('a slow round does not make the follower ask the brokers more often', () =>
  onStage({}, async ({ east, run }) => {
    east.connect();
    run();
    await wait(20);
    vi.spyOn(PulsarFollowedTopic.prototype, 'read').mockReturnValue(new Promise(() => undefined));
    east.publish('m', 2);
    await wait(6);
    const fetches = vi.spyOn(PulsarFollowedTopic.prototype, 'partitions');
    await wait(30);
    expect(fetches.mock.calls.length).toBeLessThanOrEqual(4);
  }));

it('the partitions are asked one by one if their cursors do not fit into one answer', () =>
  onStage({}, async ({ east, west, run }) => {
    const { read } = PulsarAdmin.prototype;
    vi.spyOn(PulsarAdmin.prototype, 'read').mockImplementation(async function (this: PulsarAdmin, path, ...rest) {
      return path.endsWith('partitioned-internalStats')
        ? { type: 'unavailable', reason: TOO_LARGE }
        : read.call(this, path, ...rest);
    });
    east.publish('m', 4);
    east.consume('m1');
    run();
    await wait(20);
    expect(west.open).toEqual(['m1']);
  }));

it('near a quota, a mirror gives up what the active cluster does not have, and reports a backlog that consumers need', () =>
  onStage({ isOneWay: true, partitions: 0 }, async ({ east, west, program: start }) => {
    const log: string[] = [];
    const program = start(log);
    west.setPolicies({ backlogQuota: { policy: 'producer_request_hold', limitSize: 10_000, limitTime: -1 } });
    east.connect();
    await wait(20);
    west.publish('local', 1);
    for (let i = 0; i < 80; i++, await wait(2)) {
      east.consume();
      east.publish(`m${i}.`, 2);
      expect(west.partitions[0]?.isOverQuota).toBe(false);
    }
    await wait(4);
    expect(west.open).toEqual(['m79.0', 'm79.1']);
    expect(log.join()).toContain('has given up entries that east does not have: 1');
    east.publish('backlog', 150);
    await wait(30);
    expect(west.open).toContain('m79.0');
    expect(program.status().topics[0]?.subscriptions[0]?.failure).toContain('near its backlog quota');
  }));

it("the properties of an application are written back, and those of the broker's bucket tracker are not", () => {
  const stored = parseStored('west', {
    team: 'billing',
    '#pulsar.internal.delayed.bucket_1_2': '7',
    'isthmus.lost': '3:4',
    'isthmus.unproven': '3:4',
  });
  expect(propertiesOf('west', stored)).toEqual({ team: 'billing', 'isthmus.lost': '3:4' });
});

it('a role counts only on its own cluster, and only in a known version', () => {
  const text = '{"version":1,"cluster":"west","active":"east","term":2,"mirror":{"newestLedger":"9","departed":3}}';
  const roleOf = (cluster: string, role: string) => parseStored(cluster, { 'isthmus.role': role }).role;
  expect(roleOf('west', text)).toEqual({ active: 'east', term: 2, mirror: { newestLedger: 9n, departed: 3 } });
  expect([roleOf('north', text), roleOf('west', text.replace('1', '2')), roleOf('west', '{')]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
});
