/** The judge of followed subscriptions: little comes again, the status says how much, and nobody is locked out. */
import type { SupervisorStatus } from '../../../src/index.js';
import type { Broker } from '../broker/broker.js';
import { showPosition } from '../broker/position.js';
import type { Consumer } from '../broker/subscription.js';
import type { KnownFault } from '../known-faults.js';
import { BILLING } from '../plan/mix.js';
import type { Application } from './application.js';
import { countOf, historyOf, idOf, messagesOn, partitionsOf, type Stored, storedOn } from './disks.js';
import { isOfIsthmus, type SubscriptionRecord } from './record.js';
import type { World } from './world.js';

/** The promises are 5 s and 15 s. Here, a broker can take 40 ms for each task, a packet 400 ms, and the judge looks once in a second. */
const FOLLOW_MS = { busy: 10_000, thin: 20_000 };
/** A subscription is busy with more messages than these in `withinMs`. */
const BUSY = { messages: 100, withinMs: 15_000 };
/** A round can read each entry of a lag three times, and a slow route carries about 700 in a second. */
const ENTRY_MS = 5;
const LOOK_MS = 15_000;
/** How long isthmus may hold a subscription: when all is calm, and until a broker has dropped a silent connection. */
const HOLD_MS = { calm: 2_000, disturbed: 65_000 };

/** An entry that would come again on a standby. */
export interface Repeat extends Stored {
  /** False if the manual says that isthmus cannot find its twin. */
  readonly isTraceable: boolean;
  /** True if the follower has to acknowledge it. */
  readonly isOwed: boolean;
  readonly known?: KnownFault | undefined;
}

/** The first repeat that no known fault explains, or else the first one. */
export const worstOf = (repeats: readonly Repeat[]): Repeat | undefined =>
  repeats.find(({ known }) => known === undefined) ?? repeats[0];

/** True if the mirror got the acknowledgements of a busy subscription shortly before a time. */
function wasBusy({ acknowledged }: SubscriptionRecord, nowMs: number): boolean {
  const isRecent = (atMs: number) => atMs <= nowMs && atMs > nowMs - BUSY.withinMs;
  return [...acknowledged.values()].filter(({ by, atMs }) => isOfIsthmus(by) && isRecent(atMs)).length > BUSY.messages;
}

export class ConsumerJudge {
  /** Since when each repeat and each skip is there. */
  private since = new Map<string, number>();
  /** By `TOPIC FROM TO`: the messages that have been repeats, and those that have been skips, for longer than the follower may need. */
  private readonly overdue = new Map<string, { readonly repeats: number; readonly skips: number }>();
  private readonly heldSinceMs = new WeakMap<Consumer, number>();
  /** Since when isthmus has to follow to each standby. */
  private readonly watchedSinceMs = new Map<SubscriptionRecord, number>();

  constructor(private readonly world: World) {}

  onExpired(record: SubscriptionRecord): void {
    const { world } = this;
    const watchedMs =
      world.loop.nowMs - Math.max(this.watchedSinceMs.get(record) ?? world.loop.nowMs, world.policyAtMs);
    if (watchedMs > 60_000)
      world.report('standby: expired', `${record.topic} loses its subscription on ${record.broker.name}`);
    record.onLost();
  }

  /** Call this once in a second. */
  observe(): void {
    const { world } = this;
    const since = new Map<string, number>();
    this.overdue.clear();
    for (const application of world.applications) {
      const { topic, home } = application;
      const isWatched = world.mix.follows && application.isActive && world.loop.nowMs >= world.calmAtMs;
      for (const standby of world.brokers) {
        const record = world.record(standby, topic);
        this.judgeHolds(standby, topic);
        if (!isWatched || !world.areRelated(home.name, standby.name) || record.visitors > 0) {
          this.watchedSinceMs.delete(record);
          continue;
        }
        if (!this.watchedSinceMs.has(record)) this.watchedSinceMs.set(record, world.loop.nowMs);
        const place = `${topic} ${home.name} ${standby.name}`;
        const isOverdue = (kind: string, { partition, entry }: Stored) => {
          const key = `${kind} ${place} ${record.losses} ${partition} ${entry.position}`;
          const sinceMs = this.since.get(key) ?? world.loop.nowMs;
          since.set(key, sinceMs);
          // An entry from before a switch is owed when the next statistics have shown that switch.
          const owedMs = sinceMs < world.switchedAtMs ? world.switchedAtMs + LOOK_MS : sinceMs;
          const delayMs = world.loop.nowMs - owedMs - application.lagEntries * ENTRY_MS;
          return delayMs > FOLLOW_MS.thin || (delayMs > FOLLOW_MS.busy && wasBusy(record, owedMs));
        };
        const repeats = this.repeatsOn(standby, application).filter((one) => isOverdue('repeat', one));
        const skips = this.skipsOn(standby, application).filter((one) => isOverdue('skip', one));
        const messages = repeats.filter(({ entry }) => !entry.isMarker);
        this.overdue.set(place, { repeats: countOf(messages), skips: countOf(skips) });
        const late = worstOf(repeats.filter(({ isOwed }) => isOwed));
        if (late === undefined) continue;
        const where = `at ${showPosition(late.entry.position)} of ${topic} on ${standby.name}`;
        if (late.entry.isMarker) world.report('standby: marker stays', `the marker ${where} stays open`);
        else
          world.report(
            'standby: repeats',
            `${late.id} is consumed on ${home.name}, and stays open ${where}`,
            late.known,
          );
      }
    }
    this.since = since;
  }

  judgeStatus(statuses: readonly SupervisorStatus[]): void {
    const { world } = this;
    const lines = statuses.flatMap(({ topics }) =>
      topics.flatMap(({ topic, subscriptions }) => subscriptions.map((line) => ({ ...line, topic }))),
    );
    for (const [place, { repeats, skips }] of this.overdue) {
      const line = lines.find(({ topic, from, to }) => `${topic} ${from} ${to}` === place);
      const [topic = '', home, standby = ''] = place.split(' ');
      // The consumers run on a standby, or no cluster is active. Then no line is about this direction.
      const own = lines.filter((one) => one.topic === topic);
      const isElsewhere = own.some(({ to, failure }) => to === home && failure !== undefined);
      // A broker acknowledges markers itself, so it shows the same for a consumer that has only got a message.
      const looksUsed =
        world.mix.hasMarkers &&
        world.record(world.broker(standby), topic).hadConsumers &&
        statuses.some(({ problems }) =>
          problems.some((one) => one.code === 'syncingStopped' && one.place.topic === topic),
        );
      // While a new setting `active` reaches the processes in turn, one has lines, and another still reports that all clusters have stopped.
      const isStoppedOnAll = statuses.some(({ problems }) =>
        problems.some(
          ({ code, place }) => code === 'syncingStopped' && place.topic === topic && place.to === undefined,
        ),
      );
      // Under a pattern, a process whose file names another active cluster can find no subscription there, and says so.
      const isUncovered =
        world.active(topic) === undefined &&
        statuses.some(({ problems }) => problems.some(({ code }) => code === 'subscriptionNotCovered'));
      const isUndecided =
        isStoppedOnAll || isUncovered || (own.length === 0 && (world.active(topic) === undefined || looksUsed));
      if (line?.failure !== undefined || isElsewhere || isUndecided) world.count('status:failure');
      else if (skips > 0)
        world.report('truth: green', `a failover of ${place} would skip ${skips}, and no line says so`);
      else if (repeats > 0 && (line === undefined || (line.repeats ?? repeats) < repeats))
        world.report('truth: too few repeats', `${place} would repeat ${repeats}, and shows ${line?.repeats}`);
    }
  }

  /** When all is consumed and calm, each standby is a mirror with a line. It has a failure only if copies lack their positions. */
  *unsettled(statuses: readonly SupervisorStatus[]): Iterable<string> {
    const { world } = this;
    const lacks = world.mix.clusters.some((name) => world.lacksPositions(name));
    for (const { topic, home } of world.mix.follows ? world.applications : []) {
      const lines = statuses.flatMap(({ topics }) =>
        topics.flatMap((one) => (one.topic === topic ? one.subscriptions : [])),
      );
      const isConsumed = messagesOn(home, topic, BILLING).every(({ isOpen }) => !isOpen);
      for (const standby of world.mix.clusters.filter((name) => world.areRelated(home.name, name))) {
        const line = lines.find(({ from, to }) => from === home.name && to === standby);
        if (line === undefined) yield `no line shows ${topic} from ${home.name} to ${standby}`;
        else if (line.state !== 'mirror') yield `${topic} to ${standby} is ${line.state}: ${line.failure}`;
        else if (line.failure !== undefined && !lacks && isConsumed) yield `${topic} to ${standby}: ${line.failure}`;
      }
    }
  }

  /** The entries that are open on a standby although the cluster of the consumers has had them and is done with them. */
  repeatsOn(standby: Broker, application: Application): Repeat[] {
    const { topic, home } = application;
    const atHome = messagesOn(home, topic, BILLING);
    const [stored, open] = [atHome, atHome.filter(({ isOpen }) => isOpen)].map(
      (all) => new Set(all.map(({ id }) => id)),
    );
    const had = new Map(historyOf(home, topic).map((entry) => [idOf(entry), entry]));
    const all = storedOn(standby, topic, BILLING);
    const record = this.world.record(standby, topic);
    const isMirror = record.isMirror && this.world.active(topic) === home;
    const isBeforeUnnamed = ({ partition, entry }: Stored) =>
      all.some((other) => {
        const origin = had.get(other.id)?.origin;
        const isUnnamed = origin !== undefined && this.world.lacksPositions(origin) && !other.entry.isMarker;
        const isLater = other.partition === partition && other.entry.publishedAtMs >= entry.publishedAtMs;
        return isUnnamed && isLater && !open?.has(other.id);
      });
    const hasForgottenCopy = ({ partition }: Stored) =>
      this.world.setbacks.some(({ cluster }) => cluster === home.name) &&
      all.some(
        (one) =>
          one.partition === partition && one.entry.origin === home.name && !one.entry.isMarker && !had.has(one.id),
      );
    const knownOf = (one: Stored, isCopy: boolean): KnownFault | undefined => {
      if (stored?.has(one.id)) return undefined;
      if (isCopy) return isBeforeUnnamed(one) ? 'deletedBeforeUnnamed' : undefined;
      return hasForgottenCopy(one) ? 'deletedAfterForgotten' : undefined;
    };
    return all.flatMap((one, i): Repeat | [] => {
      if (!one.isOpen) return [];
      if (one.entry.isMarker) {
        const next = all.find((later, k) => k > i && later.partition === one.partition && !later.entry.isMarker);
        const by = next?.isOpen === false && record.acknowledged.get(next.id);
        return by && isOfIsthmus(by.by) && by.atMs >= this.world.calmAtMs
          ? { ...one, isTraceable: true, isOwed: isMirror }
          : [];
      }
      const twin = had.get(one.id);
      if (twin === undefined || open?.has(one.id)) return [];
      const lacksPosition = [twin, one.entry].some(({ origin }) => origin && this.world.lacksPositions(origin));
      const isDeletedCopy = twin.origin !== undefined && !stored?.has(one.id);
      const isTraceable =
        !lacksPosition && this.world.setbacks.every(({ atMs }) => one.entry.publishedAtMs > atMs && !isDeletedCopy);
      const known = isTraceable ? knownOf(one, twin.origin !== undefined) : undefined;
      return { ...one, isTraceable, isOwed: isTraceable && isMirror, known };
    });
  }

  /** The entries that no consumer has processed, that are open where the consumers are, and that a standby has acknowledged. */
  private skipsOn(standby: Broker, { topic, home }: Application): Stored[] {
    const there = messagesOn(standby, topic, BILLING);
    const stored = new Set(there.map(({ id }) => id));
    const open = new Set(there.flatMap(({ id, isOpen }) => (isOpen ? id : [])));
    const isDropped = (id: string) => stored.has(id) && !open.has(id);
    const isProcessed = (id: string) => this.world.records.some(({ processed }) => processed.has(id));
    const hasPosition = ({ id }: Stored) => !this.world.lacksPositions(id.charAt(0));
    return messagesOn(home, topic, BILLING).filter(
      (one) => one.isOpen && isDropped(one.id) && hasPosition(one) && !isProcessed(one.id),
    );
  }

  private judgeHolds(broker: Broker, topic: string): void {
    const { loop, calmAtMs, mix } = this.world;
    for (const { subscriptions, name } of partitionsOf(broker, topic)) {
      for (const consumer of subscriptions.get(BILLING)?.consumers ?? []) {
        if (!mix.processes.some((process) => consumer.address.startsWith(process))) continue;
        const sinceMs = this.heldSinceMs.get(consumer) ?? loop.nowMs;
        this.heldSinceMs.set(consumer, sinceMs);
        if (loop.nowMs - sinceMs > (sinceMs >= calmAtMs ? HOLD_MS.calm : HOLD_MS.disturbed))
          this.world.report(
            'standby: locked out',
            `isthmus holds ${name} on ${broker.name} for ${loop.nowMs - sinceMs} ms`,
          );
      }
    }
  }
}
