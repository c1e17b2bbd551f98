/** Two clusters that both take writes, through layout changes, pruning, crashes, a bad network, and restores at any moment. */
import fc from 'fast-check';
import { canPrune } from 'isthmus';
import { type ReplicationReport, replicateTopic, type TopicReplication } from 'isthmus/send-queue';
import { seededRandom } from 'isthmus/testing';
import { expect, it } from 'vitest';
import { cases } from '../../../support/cases.js';
import { Cluster, FORMAT } from './cluster.js';
import { Time } from './stage.js';

const KEYS = ['anna', 'ben', 'carla', 'dan', 'eve', 'lena'];
const ROUNDS = 12;
/** Longer than a request can be under way, as the guarantee of order demands. */
const FAILOVER_MS = 500;

interface Kind {
  readonly restored: readonly string[];
  readonly restarts: boolean;
  /** True if the sources prune without regard for the backups. A loss must then be reported. */
  readonly prunesEarly?: boolean;
}

class Process {
  readonly reports: ReplicationReport[] = [];
  loop: TopicReplication | undefined;
  downUntilMs = 0;
  hasFaults = true;
  #controller = new AbortController();

  constructor(
    readonly cluster: Cluster,
    private readonly time: Time,
    private readonly below: (count: number) => number,
  ) {}

  /** Each call is delayed before and after its effect, and some calls fail on either side of it. */
  unreliable<Ports extends object>(ports: Ports, mostMs: number, failsOneIn: number): Ports {
    const delay = async () => {
      await this.time.wait(this.below(mostMs / 20) * 20);
      if (this.time.nowMs < this.downUntilMs || (this.hasFaults && this.below(failsOneIn) === 0))
        throw new Error('lost');
    };
    const wrap =
      (port: (...args: unknown[]) => unknown) =>
      async (...args: unknown[]) => {
        await delay();
        const result = await port(...args);
        await delay();
        return result;
      };
    const entries = Object.entries(ports).map(([name, port]) => [name, typeof port === 'function' ? wrap(port) : port]);
    return Object.fromEntries(entries);
  }

  restart(peer: Process): void {
    this.#controller.abort();
    this.#controller = new AbortController();
    const source = this.unreliable(this.cluster.source(peer.cluster.name), 60, 60);
    this.loop = replicateTopic(source, peer.unreliable(peer.cluster.destination(), 200, 20), {
      destinationCluster: peer.cluster.name,
      format: FORMAT,
      wait: this.time.wait,
      signal: this.#controller.signal,
      onError: (report) => (report.cause as Error | undefined)?.message === 'lost' || this.reports.push(report),
      maxRequestsInFlight: 1 + 3 * this.below(2),
      maxRequestBytes: this.below(2) === 0 ? 600 : undefined,
      pollMs: 300,
      checkEveryMs: 3_000,
      maxReplicaLagMs: 0,
    });
  }

  prune(): void {
    for (const segmentId of [...this.cluster.rows.layout.segments.keys()]) {
      const segment = this.cluster.segment(segmentId);
      if (canPrune(segment, [this.loop?.isDrained(segment)])) this.cluster.prune(segmentId);
    }
  }
}

async function runCourse(seed: number, kind: Kind): Promise<readonly [Process, Process]> {
  const random = seededRandom(seed);
  const below = (count: number) => Math.floor(random() * count);
  const time = new Time();
  const east = new Process(new Cluster('east', time), time, below);
  const west = new Process(new Cluster('west', time), time, below);
  const peerOf = (one: Process) => (one === east ? west : east);
  const plans = [east, west]
    .filter(({ cluster }) => kind.restored.includes(cluster.name))
    .map((one) => ({ one, backupRound: below(6), lostRounds: 1 + below(4), restore() {} }));

  let count = 0;
  for (const one of [east, west]) one.restart(peerOf(one));
  for (let round = 0; round < ROUNDS; round++) {
    for (const plan of plans) {
      if (round === plan.backupRound) plan.restore = plan.one.cluster.backUp();
      if (round !== plan.backupRound + plan.lostRounds) continue;
      plan.restore();
      plan.one.downUntilMs = time.nowMs + FAILOVER_MS;
      if (kind.restarts) plan.one.restart(peerOf(plan.one));
      await time.pass(FAILOVER_MS);
    }
    for (const one of [east, west]) {
      if (below(3) === 0)
        one.cluster.reshape(
          [0x4000, 0x8000, 0xc000].filter(() => below(2) === 0),
          1 + below(2),
        );
      for (let batches = below(3); batches > 0; batches--) {
        one.cluster.produce(
          KEYS.filter(() => below(3) === 0),
          `${count++}`,
        );
      }
      if (below(8) === 0) one.restart(peerOf(one));
    }
    await time.pass(20 * (1 + below(150)));
    for (const one of [east, west]) {
      const isNeededForBackup = plans.some((plan) => plan.one !== one && round >= plan.backupRound);
      if (kind.prunesEarly || !isNeededForBackup) one.prune();
    }
  }

  for (const one of [east, west]) one.hasFaults = false;
  await time.pass(10_000);
  for (let seconds = 0; seconds < 120 && ![east, west].every(({ loop }) => loop?.status().isCaughtUp); seconds++) {
    await time.pass(1_000);
  }
  return [east, west];
}

function judge(source: Process, destination: Process, kind: Kind): void {
  const { name } = source.cluster;
  const codes = source.reports.map(({ code }) => code);
  expect(source.loop?.status()).toMatchObject({ isCaughtUp: true });

  const allowed = [
    ...(kind.restored.includes(name) ? ['sourceRestored'] : []),
    ...(kind.restored.includes(destination.cluster.name) ? ['restored'] : []),
    ...(kind.restored.length === 2 || kind.prunesEarly ? ['trimmed'] : []),
  ];
  expect(source.reports.filter(({ code }) => !allowed.includes(code))).toEqual([]);

  for (const key of KEYS) {
    const [sent = [], got = []] = [source, destination].map(({ cluster }) => {
      return cluster.messages().flatMap((one) => (one.key === key && one.origin === name ? [one.value] : []));
    });
    expect(new Set(got).size, `duplicates of ${key}`).toBe(got.length);
    const expected = kind.prunesEarly && codes.includes('trimmed') ? sent.filter((one) => got.includes(one)) : sent;
    // The destination keeps the copies of messages that the source has lost.
    expect(
      got.filter((value) => sent.includes(value)),
      `${key} from ${name}`,
    ).toEqual(expected);
  }
}

it.each<[string, Kind]>([
  ['without a restore', { restored: [], restarts: false }],
  ['if one is restored and restarted', { restored: ['west'], restarts: true }],
  ['if one fails over under its process', { restored: ['west'], restarts: false }],
  ['if both are restored and restarted', { restored: ['east', 'west'], restarts: true }],
  ['if both fail over under their processes', { restored: ['east', 'west'], restarts: false }],
  [
    'or report the loss, if one fails over after the other has pruned',
    { restored: ['west'], restarts: false, prunesEarly: true },
  ],
])('two clusters store each message once and in order %s', { timeout: 600_000 }, async (_, kind) => {
  const property = fc.asyncProperty(fc.noShrink(fc.integer()), async (seed) => {
    const [east, west] = await runCourse(seed, kind);
    judge(east, west, kind);
    judge(west, east, kind);
  });
  await fc.assert(property, { numRuns: cases(160), includeErrorInReport: true });
});
