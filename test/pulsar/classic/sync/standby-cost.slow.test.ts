/** What the follower of classic topics reads and asks, and which properties it stores. */
import { afterEach, expect, it, vi } from 'vitest';
import { AdminHttp } from '../../../../src/pulsar/adapter/admin/http.js';
import { PulsarAdmin, TOO_LARGE } from '../../../../src/pulsar/adapter/admin/index.js';
import { PulsarFollowedTopic } from '../../../../src/pulsar/adapter/classic/followed-topic.js';
import { parseStored, propertiesOf } from '../../../../src/pulsar/adapter/classic/stored-properties.js';
import { routeBetween } from '../../../world/broker/replication.js';
import { onStage, TOPIC, wait } from './standby-stage.js';

vi.setConfig({ testTimeout: 60_000 });
afterEach(() => void vi.restoreAllMocks());

function countReads(cluster?: string): { entries: number } {
  const count = { entries: 0 };
  const { read } = PulsarFollowedTopic.prototype;
  vi.spyOn(PulsarFollowedTopic.prototype, 'read').mockImplementation(function (
    this: PulsarFollowedTopic,
    id,
    range,
    visit,
    signal,
  ) {
    if (cluster !== undefined && cluster !== this.cluster) return read.call(this, id, range, visit, signal);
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

it('an idle cursor with many gaps is not fetched in each round, and its next acknowledgement follows within 15 s', () =>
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
    await wait(15);
    expect(west.open).toHaveLength(599);
  }));

/** The numbers of requests are for a minute: the cursors of east and west, and then their statistics. */
it.each([
  { perSecond: 0, withinSeconds: 15, requests: [5, 5, 1, 5] },
  { perSecond: 6, withinSeconds: 15, requests: [5, 5, 1, 5] },
  { perSecond: 8, withinSeconds: 5, requests: [20, 20, 5, 5] },
])(
  'a flow of $perSecond messages a second is synced within $withinSeconds s, with the requests $requests and no read of the active cluster',
  ({ perSecond, withinSeconds, requests }) =>
    onStage({}, async ({ east, west, run }) => {
      const flow = async (first: number, seconds: number) => {
        for (let second = first; second < first + seconds; second++, await wait(1)) {
          east.publish(`${second}.`, perSecond);
          east.consume('0.0');
          const isLate = (one: string) => one !== '0.0' && Number.parseInt(one, 10) <= second - withinSeconds;
          if (first > 0) expect(west.open.filter(isLate)).toEqual([]);
        }
      };
      east.connect();
      run({ active: 'east' });
      await flow(0, 70);
      const reads = countReads('east');
      const calls = (['partitions', 'subscriptions'] as const).map((name) =>
        vi.spyOn(PulsarFollowedTopic.prototype, name),
      );
      await flow(70, 60);
      const on = (cluster: string, all: readonly unknown[]) =>
        all.filter((one) => (one as PulsarFollowedTopic).cluster === cluster).length;
      expect(calls.flatMap(({ mock }) => [on('east', mock.contexts), on('west', mock.contexts)])).toEqual(requests);
      expect([reads.entries, west.open.includes('0.0')]).toEqual([0, perSecond > 0]);
    }),
);

it('a thin subscription that becomes busy gets the quick rounds after the next calm one', () =>
  onStage({}, async ({ east, west, run }) => {
    east.connect();
    run();
    await wait(100);
    for (let second = 0; second < 40; second++, await wait(1)) {
      east.publish(`${second}.`, 20);
      east.consume();
      expect(west.open.length).toBeLessThanOrEqual(20 * (second < 20 ? 15 : 5));
    }
  }));

it.each([0, 2])('no request about a calm topic with %i partitions fails', (partitions) =>
  onStage({ partitions }, async ({ east, run }) => {
    east.connect();
    run();
    await wait(60);
    const requests = vi.spyOn(AdminHttp.prototype, 'send');
    await wait(120);
    const paths = requests.mock.calls.map(([{ path }]) => path);
    expect(paths.filter((path) => path.includes('nternalStats'))).toHaveLength(20);
    expect(paths.filter((_, i) => requests.mock.settledResults[i]?.value?.status >= 400)).toEqual([]);
  }),
);

it('a topic that is created again with partitions is still followed', () =>
  onStage({ partitions: 0 }, async ({ east, west, run }) => {
    run({ active: 'east' });
    await wait(60);
    for (const { broker } of [east, west]) {
      broker.deleteTopic(`persistent://${TOPIC}`);
      broker.createClassic(TOPIC, 2);
    }
    east.subscribe();
    east.publish('m', 4);
    east.connect();
    east.consume('m1');
    await wait(60);
    expect([west.subscriptions.length, west.open]).toEqual([2, ['m1']]);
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
    expect(log.join()).toContain('has given up entries that consumers on east will not get');
    east.publish('backlog', 150);
    await wait(30);
    expect(west.open).toContain('m79.0');
    expect(program.status().problems?.map(({ code }) => code)).toContain('standbyNearQuota');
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
