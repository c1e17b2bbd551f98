/** Watches Pulsar's replicator in one direction, and finds out more when it lags or is absent. */
import { messageOf } from '../../../modules/errors.js';
import { copiesAtEnd, ReplicatorMeter, stallReason } from '../decide/index.js';
import { expectedOf, replicationOf } from '../topics/index.js';
import type { Site, WatchOptions } from './site.js';

/** How often a direction without a replicator is examined: if nothing suggests that it had one, and otherwise. */
const EXAMINE_MS = { oneWay: 600_000, otherwise: 45_000 };
const EXAMINED_PARTITIONS = 3;

export class ReplicatorWatch {
  readonly meter: ReplicatorMeter;
  /** True if the last examination has found that neither cluster replicates the topic to the other. */
  isUnrelated = false;
  private examineAtMs = Number.NEGATIVE_INFINITY;
  private wasRecorded = false;

  constructor(
    readonly from: Site,
    readonly to: Site,
    private readonly options: WatchOptions,
  ) {
    this.meter = new ReplicatorMeter({ topic: options.topic, from: from.cluster, to: to.cluster });
  }

  /** Keeps the meter and the stored record of the replicator equal. Only `end` deletes that record while the topic exists. */
  async remember(): Promise<void> {
    const { meter, from, to } = this;
    const { topic } = this.options;
    const isRecorded = from.replicators?.wasSeen(topic, to.cluster);
    if (isRecorded === undefined) return;
    const isEnded = this.wasRecorded && !isRecorded && meter.lacking.length === meter.partitions.size;
    this.wasRecorded = isRecorded;
    meter.wasSeen = isRecorded || (meter.wasSeen && !isEnded);
    if (meter.wasSeen && !isRecorded) await from.replicators?.note(topic, to.cluster, true);
  }

  /** Reads the first entries that are late. Without them, the figures are estimates. */
  async count(): Promise<void> {
    for (const [id, partition] of [...this.meter.partitions])
      if (partition.isLate) await this.from.read(id, partition.read());
  }

  async explain(): Promise<void> {
    const { meter, from, to } = this;
    const { topic, turns, clock } = this.options;
    const turn = turns('reasons', from.cluster, to.cluster);
    if (meter.lacking.length === meter.partitions.size) {
      if (clock.now() >= this.examineAtMs) await turn.run(() => this.examine());
      return;
    }
    this.examineAtMs = Number.NEGATIVE_INFINITY;
    const sinceOf = (id: number) => meter.partitions.get(id)?.stillSinceMs ?? 0;
    const [id] = meter.late.toSorted((a, b) => sinceOf(a) - sinceOf(b));
    if (id === undefined) return;
    const [source, destination] = await turn.run(() =>
      Promise.all([from.ports.replicatorSigns(topic, id), to.ports.replicatorSigns(topic, id).catch(messageOf)]),
    );
    meter.reason = source && stallReason(meter.place, source, destination);
  }

  /** Tells a replicator that has vanished from a one-way setup. */
  private async examine(): Promise<void> {
    const { meter, from, to } = this;
    const { topic, clock, signal } = this.options;
    signal.throwIfAborted();
    const clusters = new Map([from, to].map(({ cluster, ports }) => [cluster, ports]));
    const found = await replicationOf(clusters, topic);
    const failures = new Map(found.failures);
    const failedOn = (cluster: string) => (error: unknown) => void failures.set(cluster, messageOf(error));
    const policy = await from.ports.visibleDestinations(topic).catch(failedOn(from.cluster));
    const copies = await this.copies().catch(failedOn(to.cluster));
    const signsOf = (cluster: string) =>
      cluster === from.cluster ? { policy } : { origins: copies === 'outrun' ? [from.cluster] : [] };
    const both = expectedOf(clusters.keys(), { ...found, failures }, signsOf).filter((one) => clusters.has(one.to));
    const state = both.find((one) => one.from === from.cluster);
    this.isUnrelated = both.every(({ type }) => type === 'notApplicable');
    meter.policy = policy;
    meter.doubt = state?.type === 'notChecked' ? state.reason : undefined;
    if (meter.doubt !== undefined) return;
    meter.expectation = state?.type === 'stopped' ? state.reason : undefined;
    this.examineAtMs = clock.now() + EXAMINE_MS[copies === 'none' && !meter.isExpected ? 'oneWay' : 'otherwise'];
  }

  private async copies(): Promise<'none' | 'current' | 'outrun'> {
    const { from, to } = this;
    const [source, destination] = await Promise.all([from.fetch(), to.fetch()]);
    const used = [...destination.partitions].filter(([, { ledgers }]) => ledgers.length > 0);
    let result: 'none' | 'current' = 'none';
    for (const [id, { ledgers }] of used.slice(0, EXAMINED_PARTITIONS)) {
      const here = { cluster: from.cluster, ledgers: source.partitions.get(id)?.ledgers ?? [], acknowledged: [] };
      const found = await from.read(id, copiesAtEnd(here, { cluster: to.cluster, ledgers, acknowledged: [] }), to);
      if (found === 'outrun') return found;
      if (found === 'current') result = found;
    }
    return result;
  }
}
