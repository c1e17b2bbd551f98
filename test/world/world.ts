/** The parts of one world: its loop and network, its brokers, the processes of isthmus, the applications and the operator. */
import { Consumer } from './actors/consumer.js';
import { Cutovers } from './actors/cutovers.js';
import { Maintenance } from './actors/maintenance.js';
import { Operator } from './actors/operator.js';
import { Producer, SMALL_BYTES } from './actors/producer.js';
import { Product } from './actors/product.js';
import { Program } from './actors/program.js';
import { Broker, type Step } from './broker/broker.js';
import { partsOf, segmentName } from './broker/disk.js';
import { judgeStep } from './judges/commands.js';
import { judgeAcknowledgement } from './judges/consumers.js';
import { BY_HALF_DELETION, type Direction, Record } from './judges/record.js';
import type { Rule, Violation } from './judges/violation.js';
import type { Loop } from './machine/loop.js';
import { Network } from './machine/network.js';
import { uses } from './plan/features.js';
import { furnish } from './plan/furnish.js';
import type { Happening } from './plan/happening.js';
import { BILLING, type Mix } from './plan/mix.js';
import { describeHappening, KINDS } from './plan/plan.js';

const ABSENCES = /Process|Host|Route|Broker|revokeRights|overload/;
/** isthmus looks at consumers every 10 s. A broker may need a minute to drop a silent leader. */
const BLIND_MS = { before: 10_000, after: 60_000 };

export class World {
  readonly network: Network;
  readonly record: Record;
  readonly brokers: readonly Broker[];
  readonly programs: readonly Program[];
  /** By topic. */
  readonly consumers = new Map<string, Consumer>();
  readonly operator = new Operator(this);
  readonly maintenance = new Maintenance(this);
  readonly cutovers: Cutovers;
  readonly product: Product;
  readonly directions: readonly Direction[];
  /** The names of the clusters and processes that have a fault for ever. */
  readonly broken = new Set<string>();
  /** The first violation of each rule. */
  readonly violations = new Map<Rule, Violation>();
  /** The happenings that wait for a step of a broker. */
  waiting: Happening[] = [];
  /** The time by which all happenings so far have ended. */
  calmAtMs = 0;
  /** The times in which isthmus was down or cut off from a cluster. The first is its start. */
  private readonly absences: { readonly fromMs: number; readonly untilMs: number }[] = [];
  private readonly producers: ReadonlyMap<string, Producer>;

  constructor(
    readonly loop: Loop,
    readonly mix: Mix,
  ) {
    this.absences.push({ fromMs: loop.nowMs, untilMs: loop.nowMs });
    this.network = new Network(loop, mix.latencyMs, mix.bytesPerSecond);
    this.record = new Record(loop);
    this.product = new Product(loop, mix);
    this.cutovers = new Cutovers(this);
    this.brokers = mix.clusters.map((name) => this.addBroker(name));
    this.producers = new Map(this.brokers.map((broker) => [broker.name, new Producer(broker, this.record, mix)]));
    this.programs = mix.processes.map((name) => new Program(loop, this.product, name));
    this.directions = mix.topics.flatMap((topic) => mix.directions.map(([from, to]) => ({ topic, from, to })));
    for (const topic of mix.topics) {
      if (mix.consumer)
        this.consumers.set(topic, new Consumer(this.broker('a'), topic, mix, this.record, (one) => this.report([one])));
    }
  }

  get workingDirections(): readonly Direction[] {
    return this.directions.filter(({ from, to }) => !this.broken.has(from) && !this.broken.has(to));
  }

  broker(name: string): Broker {
    return this.brokers[this.mix.clusters.indexOf(name)] as Broker;
  }

  program(name: string): Program {
    return this.programs[this.mix.processes.indexOf(name)] as Program;
  }

  producer(cluster: string): Producer {
    return this.producers.get(cluster) as Producer;
  }

  report(violations: Iterable<Violation>): void {
    for (const violation of violations) {
      // A known fault must not hide a failure of the same rule.
      const earlier = this.violations.get(violation.rule);
      if (earlier !== undefined && (earlier.known === undefined || violation.known !== undefined)) continue;
      this.loop.trace(() => `VIOLATION ${violation.rule}: ${violation.text}`);
      this.violations.set(violation.rule, violation);
    }
  }

  happen(happening: Happening): void {
    const { trigger, kind, cluster, ms } = happening;
    if (trigger !== undefined) return void this.waiting.push(happening);
    this.loop.trace(() => `HAPPENS ${describeHappening(happening).trim()}`);
    this.record.count(kind);
    this.calmAtMs = Math.max(this.calmAtMs, this.loop.nowMs + ms);
    if (ABSENCES.test(kind)) this.absences.push({ fromMs: this.loop.nowMs, untilMs: this.loop.nowMs + ms });
    KINDS.get(kind)?.apply(this, happening, this.broker(cluster));
  }

  /** True if isthmus was down or cut off at that time, or before its next look. */
  wasBlindAt(atMs: number): boolean {
    return this.absences.some(
      ({ fromMs, untilMs }) => atMs >= fromMs - BLIND_MS.before && atMs <= untilMs + BLIND_MS.after,
    );
  }

  /** Ends a broker, and starts it again. */
  interrupt(broker: Broker, how: 'killed' | 'stopped', downMs: number): void {
    broker.end(how);
    const { life } = broker;
    this.loop.after(downMs, () => broker.life === life && !this.broken.has(broker.name) && broker.start());
  }

  /** Creates a topic with the subscription of the application, before its first message. isthmus creates that subscription on a standby. */
  createTopic(broker: Broker, topic: string, segments: number): void {
    const { controller, disk } = broker;
    if (this.mix.move?.partitions !== undefined) {
      const partitions = broker.createClassic(topic, this.mix.move.partitions);
      if (this.mix.consumer) for (const partition of partitions) partition.subscribe(BILLING, 'earliest');
      return;
    }
    controller.create(topic, segments);
    const layout = disk.scalables.get(topic);
    const isStandby = this.mix.follows && this.mix.directions.some(([from, to]) => from === 'a' && to === broker.name);
    if (layout && this.mix.consumer && !isStandby)
      controller.subscribe(topic, layout, BILLING, this.mix.consumer.toUpperCase());
  }

  private addBroker(name: string): Broker {
    const { mix, record, loop } = this;
    const limit = name === 'b' && uses(mix, 'smallDestination') && { maxMessageBytes: SMALL_BYTES };
    const settings = { ...mix.broker, ...limit };
    /** The segments that have lost the subscription of the application. */
    const expired = new Set<string>();
    /** Each subscription that is expired now, after its segment. */
    const lacking = new Set<string>();
    const broker: Broker = new Broker(loop, name, settings, {
      onNote(kind) {
        record.count(`broker:${kind}`);
        if (kind === 'quotaRefusal') record.quotaRefusals.push({ cluster: name, atMs: loop.nowMs });
      },
      onStep: (step) => {
        this.report(judgeStep(name, step));
        this.trigger(name, step);
      },
      onSealing: (segment, sinceMs) => {
        if (mix.directions.some(([from]) => from === name)) this.producer(name).finishWrites(segment, sinceMs);
      },
      onExpired(topic, subscription) {
        record.addCause({ kind: 'drop', cluster: name, topic: partsOf(topic).topic, isExpiry: true });
        if (subscription === BILLING) expired.add(topic);
        lacking.add(`${topic} ${subscription}`);
      },
      onSubscribed(segment, subscription) {
        const { topic, segmentId } = partsOf(segment);
        const isActive = broker.disk.scalables.get(topic)?.segments.get(segmentId)?.state === 'ACTIVE';
        if (lacking.delete(`${segment} ${subscription}`) && isActive)
          record.shownExpiries.push({ topic, from: name, to: subscription.replace('isthmus.', ''), atMs: loop.nowMs });
      },
      onAcknowledged: (acknowledged) => {
        record.noteDrop(name, acknowledged);
        this.report([judgeAcknowledgement(record, name, acknowledged) ?? []].flat());
      },
      onDeleted(entries, topic) {
        // The manual: a message that the old cluster deletes after the subscription has expired counts as acknowledged.
        if (expired.has(topic) && !broker.disk.topics.get(topic)?.cursors.has(BILLING))
          for (const payload of entries.flatMap(({ payloads }) => payloads)) record.processed.add(payload);
        // No consumer can get a copy whose first chunk is deleted. The uuid of a copy is its payload, `@` and its origin.
        for (const { chunk } of entries.filter(({ origin }) => origin !== undefined)) {
          const message = chunk?.id === 0 ? record.messages.get(chunk.uuid.replace(/@.*/, '')) : undefined;
          message?.deletions.push({ cluster: name, atMs: loop.nowMs });
        }
        for (const message of entries.flatMap(({ payloads }) =>
          payloads.flatMap((one) => record.messages.get(one) ?? []),
        )) {
          message.deletions.push({ cluster: name, atMs: loop.nowMs });
          for (const one of message.origin === name ? halfDeleted(broker, message.topic) : [])
            message.drops.set(one, BY_HALF_DELETION);
        }
      },
    });
    this.network.add(broker);
    furnish(broker, mix);
    const segments = mix.segments[name] ?? 0;
    for (const topic of segments > 0 ? mix.topics : []) this.createTopic(broker, topic, segments);
    return broker;
  }

  /** Sets off the first happening that waits for this step. The traffic of the state topics sets off only a few. */
  private trigger(cluster: string, { step, topic: name, process }: Step): void {
    const index = this.waiting.findIndex(({ trigger }) => trigger === step);
    const waiting = this.waiting[index];
    if (waiting === undefined) return;
    const topic = name === undefined ? waiting.topic : partsOf(name).topic;
    const isSelected = this.mix.topics.includes(topic);
    // Half of the steps are let through, so that the later steps of a sequence are hit too.
    if (!this.broker(cluster).dice.chance(isSelected ? 0.5 : 0.02)) return;
    this.waiting.splice(index, 1);
    const { trigger: _, ...happening } = waiting;
    const isProgram = process !== undefined && this.mix.processes.includes(process.name);
    const hit = { ...happening, cluster, ...(isSelected && { topic }), ...(isProgram && { process: process.name }) };
    this.loop.after(0, () => this.happen(hit));
  }
}

/** The subscriptions that segments of a topic still have, although they were deleted. The statistics do not show such a deletion. */
function halfDeleted({ disk }: Broker, topic: string): readonly string[] {
  const layout = disk.scalables.get(topic);
  const segments = [...(layout?.segments.values() ?? [])].flatMap(
    (one) => disk.topics.get(segmentName(topic, one)) ?? [],
  );
  return segments.flatMap(({ cursors }) => [...cursors.keys()]).filter((name) => !layout?.subscriptions.has(name));
}
