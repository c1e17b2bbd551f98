import { readFileSync } from 'node:fs';
import { describe, expect, it, vi } from 'vitest';
import type { MetricMeter } from '../../../src/modules/meter.js';
import { type ObserveClusterOptions, observeCluster } from '../../../src/replication/index.js';
import { observeReplication, SharedLimit } from '../../../src/supervisor/runtime/index.js';
import { Time } from '../send-queue/loop/stage.js';
import { collector } from './collector.js';
import { operatorStage, SECOND } from './operator-stage.js';
import { newStage } from './stage.js';

const AT = 'cluster="east",remote_cluster="west"';
const SENDER = { sender: 'west', lastHeardAtMs: 22_000, silentMs: 0, storedCopies: 23, lastStoredAtMs: 1 };
const WITH_SENDER = {
  senders: [{ ...SENDER, refusals: 24, lastRefusal: undefined, hasTwoStores: true }],
  removedPeers: ['north'],
};

function observed(replication: Parameters<typeof observeCluster<string>>[0], options?: ObserveClusterOptions) {
  const sdk = collector();
  const stop = observeCluster(replication, sdk.meter, options);
  return { ...sdk, stop, lines: async () => (await sdk.scrape()).split('\n') };
}

/** The kind and unit of each metric that a function registers. */
function instrumentsOf(register: (meter: MetricMeter) => unknown): Map<string, string> {
  const instruments = new Map<string, string>();
  register({
    createObservableCounter: (name, { unit }) => instruments.set(name, `counter ${unit}`),
    createObservableGauge: (name, { unit }) => instruments.set(name, `gauge ${unit}`),
    addBatchObservableCallback() {},
    removeBatchObservableCallback() {},
  });
  return instruments;
}

describe('observeCluster', () => {
  it('reports each figure of the status in its own series', async () => {
    const { start, pass } = operatorStage();
    const east = start();
    await pass(SECOND);
    const peer = {
      ...east.statusOf(),
      lagMs: 1_500,
      topics: { starting: 2, caughtUp: 3, copying: 4, waiting: 5, blocked: 6, paused: 7 },
      ...{ verbatim: { copies: 8, bytes: 9 }, rebatched: { copies: 10, bytes: 11 } },
      ...{ skippedBatches: 12, losses: 13, pinnedSegments: 14, throttledMs: 15_000, rateLimitedMs: 16_000 },
      convergence: { divergedTopics: 17, divergedRanges: 18, lagMs: 19_000, exchanges: 41, failedExchanges: 21 },
    };
    const { lines } = observed({ ...east, status: () => ({ ...east.status(), ...WITH_SENDER, peers: [peer] }) });
    expect((await lines()).filter((line) => !line.endsWith(' 0')).map((line) => line.replace(AT, '*'))).toEqual([
      'isthmus_cluster_health{cluster="east",state="healthy"} 1',
      'isthmus_peer_state{*,state="connected"} 1',
      'isthmus_peer_topics{*,state="starting"} 2',
      'isthmus_peer_topics{*,state="caughtUp"} 3',
      'isthmus_peer_topics{*,state="copying"} 4',
      'isthmus_peer_topics{*,state="waiting"} 5',
      'isthmus_peer_topics{*,state="blocked"} 6',
      'isthmus_peer_topics{*,state="paused"} 7',
      'isthmus_replication_lag_seconds{*} 1.5',
      'isthmus_replication_entries_total{*,path="verbatim"} 8',
      'isthmus_replication_entries_total{*,path="rebatched"} 10',
      'isthmus_replication_bytes_total{*,path="verbatim"} 9',
      'isthmus_replication_bytes_total{*,path="rebatched"} 11',
      'isthmus_replication_skipped_total{*,reason="operator"} 12',
      'isthmus_replication_lost_at_source_total{*} 13',
      'isthmus_replication_sealed_segments_pinned{*} 14',
      'isthmus_convergence_diverged_topics{*} 17',
      'isthmus_convergence_diverged_ranges{*} 18',
      'isthmus_convergence_lag_seconds{*} 19',
      'isthmus_exchange_requests_total{*,result="success"} 20',
      'isthmus_exchange_requests_total{*,result="failure"} 21',
      'isthmus_slow_path_throttled_time_seconds_total{*} 15',
      'isthmus_rate_limit_throttled_time_seconds_total{*} 16',
      'isthmus_peer_removed{cluster="east",remote_cluster="north"} 1',
      'isthmus_receiver_up{cluster="east"} 1',
      'isthmus_sender_last_heard_seconds{*} 22',
      'isthmus_sender_stored_total{*} 23',
      'isthmus_sender_refusals_total{*} 24',
      'isthmus_sender_two_stores{*} 1',
    ]);
  });

  it('counts the copies of 100 topics in the series that one topic has', async () => {
    const { start, produce, pass } = operatorStage();
    const { lines } = observed(start());
    produce('first', 'abc');
    await pass(5 * SECOND);
    const before = await lines();
    for (let i = 1; i < 100; i++) produce(`t${i}`, 'abc');
    await pass(10 * SECOND);
    expect(await lines()).toHaveLength(before.length);
    expect(await lines()).toContain(`isthmus_replication_entries_total{${AT},path="verbatim"} 100`);
    expect(await lines()).toContain(`isthmus_replication_bytes_total{${AT},path="verbatim"} 300`);
  });

  it('reports an unknown lag as infinite, also after a lag of 0, and no count before it is loaded', async () => {
    const { start, pass, east: store } = operatorStage();
    store.create('a');
    const { lines } = observed(start());
    const lag = `isthmus_replication_lag_seconds{${AT}}`;
    const first = await lines();
    expect(first).toContain(`${lag} +Inf`);
    expect(first.join()).not.toMatch(/lost_at_source|skipped/);
    await pass(5 * SECOND);
    expect(await lines()).toContain(`${lag} 0`);
    store.state = '{"version":2}';
    await pass(6 * SECOND);
    expect(await lines()).toContain(`${lag} +Inf`);
  });

  it('reports how much of its byte rate the budget has granted', async () => {
    const time = new Time();
    const budget = new SharedLimit({ bytesPerSecond: 1_000 }, { now: () => time.nowMs, sleep: time.wait });
    const { scrape } = observed(operatorStage().start(), { budget });
    const utilization = async () =>
      Number((await scrape()).match(/^isthmus_slow_path_utilization\{cluster="east"\} (.+)/m)?.[1]);
    expect(await utilization()).toBe(0);
    for (let second = 0; second < 600; second++) {
      budget.acquire('a loop', { bytes: 500, messages: 1 }, () => budget.release('a loop'));
      await time.pass(SECOND);
    }
    expect(await utilization()).toBeCloseTo(0.5);
  });

  it('refuses a budget that cannot report its use', () => {
    const options = { budget: {} as never };
    expect(() => observed(operatorStage().start(), options)).toThrow('options.budget.report is undefined');
  });

  it('reads no status after its metrics are removed', async () => {
    const east = operatorStage().start();
    let reads = 0;
    const { lines, stop } = observed({ ...east, status: () => ({ ...east.status(), cluster: `${++reads}` }) });
    await lines();
    stop();
    await lines();
    expect(reads).toBe(1);
  });

  it('reports the senders of createReceiver, and no health', async () => {
    const { east, west, pass, time } = newStage(['east', 'west']);
    const { lines } = observed(west.receiver);
    east.produce(east.create('t').name, 'a');
    east.start();
    await pass(5 * SECOND);
    const heardAtMs = west.receiver.status().senders[0]?.lastHeardAtMs ?? 0;
    expect(heardAtMs).toBeGreaterThan(time.nowMs - 5 * SECOND);
    expect((await lines()).map((line) => line.replace('cluster="west",remote_cluster="east"', '*'))).toEqual([
      'isthmus_receiver_up{cluster="west"} 1',
      `isthmus_sender_last_heard_seconds{*} ${heardAtMs / 1000}`,
      'isthmus_sender_stored_total{*} 1',
      'isthmus_sender_refusals_total{*} 0',
      'isthmus_sender_two_stores{*} 0',
    ]);
  });

  it('ends each gauge of a removed peer with 0, and keeps its counters', async () => {
    const { start, produce, network, pass, run } = operatorStage();
    produce('a', 'abc');
    const east = start();
    const { lines } = observed(east);
    await pass(5 * SECOND);
    network.isDown = true;
    produce('a', 'waits');
    await pass(20 * SECOND);
    expect(await lines()).not.toContain(`isthmus_replication_lag_seconds{${AT}} 0`);
    await run(east.removePeer('west'));
    for (let collection = 0; collection < 2; collection++) {
      expect((await lines()).filter((line) => line.includes(AT) && !line.endsWith(' 0'))).toEqual([
        `isthmus_replication_entries_total{${AT},path="verbatim"} 1`,
        `isthmus_replication_bytes_total{${AT},path="verbatim"} 3`,
        `isthmus_peer_removed{${AT}} 1`,
      ]);
    }
  });

  it.each(['the replication ends', 'the metrics are removed'])('ends each gauge with 0 when %s', async (event) => {
    const { start, pass } = operatorStage();
    const east = start();
    const { lines, stop } = observed(east);
    await pass(SECOND);
    expect(await lines()).toContain('isthmus_cluster_health{cluster="east",state="healthy"} 1');
    if (event === 'the replication ends') east.crash();
    else stop();
    await pass(SECOND);
    for (let collection = 0; collection < 2; collection++) {
      expect((await lines()).filter((line) => !line.endsWith(' 0'))).toEqual([]);
    }
  });

  it('shows the next replication on the same meter from its first collection on', async () => {
    const { start, pass } = operatorStage();
    const first = start();
    const { lines, meter } = observed(first);
    await pass(SECOND);
    await lines();
    first.crash();
    observeCluster(start(), meter);
    await pass(SECOND);
    for (let collection = 0; collection < 2; collection++) {
      expect(await lines()).toContain('isthmus_cluster_health{cluster="east",state="healthy"} 1');
    }
  });

  it('takes its callback from the meter after the last values', async () => {
    const { lines, stop, meter } = observed(operatorStage().start());
    const unregister = vi.spyOn(meter, 'removeBatchObservableCallback');
    await lines();
    stop();
    await lines();
    expect(unregister).toHaveBeenCalledOnce();
  });

  it('refuses swapped arguments', () => {
    const east = operatorStage().start();
    expect(() => observeCluster(collector().meter as never, east as never)).toThrow('replication.status is undefined');
  });

  it("gives eleven metrics the name, kind and unit of the supervisor's", () => {
    const own = instrumentsOf((meter) => observeCluster(operatorStage().start(), meter));
    const supervisors = instrumentsOf((meter) => observeReplication(meter, { replicators: () => [] }));
    const shared = [...own.keys()].filter((name) => supervisors.has(name));
    expect(shared).toHaveLength(11);
    for (const name of shared) expect(own.get(name), name).toBe(supervisors.get(name));
  });

  it('emits the metrics that the manual lists, and each metric that an alert names', async () => {
    const { start, pass } = operatorStage();
    const east = start();
    const status = () => ({ ...east.status(), ...WITH_SENDER });
    const { collect, scrape } = observed({ ...east, status }, { budget: new SharedLimit({}) });
    await pass(SECOND);
    const page = readFileSync('docs/library/replicate-cluster.md', 'utf8');
    const listed = Array.from(page.matchAll(/^\| `(isthmus\.\S+)` \| (\w+)/gm), ([, name, kind]) => [name, kind]);
    const emitted = (await collect()).map((one) => [one.descriptor.name, 'isMonotonic' in one ? 'counter' : 'gauge']);
    expect(listed).toEqual(emitted);

    const rules = readFileSync('deploy/cluster-alerts.yaml', 'utf8');
    expect((await scrape(false)).match(/^\w+/gm)).toEqual(expect.arrayContaining(rules.match(/isthmus_\w+/g) ?? ['']));
    expect(page.match(/(?<=^\| `)Isthmus\w+/gm)).toEqual(rules.match(/(?<=alert: )\w+/g));
  });
});
