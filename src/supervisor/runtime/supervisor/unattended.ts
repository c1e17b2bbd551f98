/**
 * Watches the directions that this process has selected, but leaves to the leader of their source. One lease covers all
 * topics of a cluster, so a leader with other settings neither replicates nor reports them.
 */

import { formatSourcePosition } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import { orAborted, sleepOrAbort, within, withTimeLimit } from '../../../platform/index.js';
import type { Condition } from '../../core/health/index.js';
import type { CursorRecord, SupervisedCluster, SupervisedTopic } from '../../ports/index.js';
import { replicatedUpTo, withoutKept } from '../restores/kept-entries.js';
import { withCapabilities } from '../source.js';
import type { Context } from './context.js';
import type { Direction } from './direction.js';
import type { SupervisedTopics } from './supervised-topics.js';
import type { DirectionPlace } from './types.js';

/** The pause after each round, and after each direction, so that thousands of topics do not overload the source. */
const PAUSE_MS = { round: 10_000, direction: 100 };
const ANSWER_MS = 30_000;
/** Shorter than the timeout of the HTTP adapter, so that a silent destination does not look like a refusal of one topic. */
const DESTINATION_MS = 8_000;
/** Several looks must agree, because a round with many topics takes longer than the delay of the problem. */
const STILL_MS = 30_000;

/** Why a direction may need the leader. */
interface Waiting {
  readonly cause: string;
  /** Texts that stay until there is progress, such as the acknowledged position of each segment with a backlog. */
  readonly marks: readonly string[];
  /** True if an outage of the destination would explain the wait. */
  readonly needsDestination?: boolean;
}

interface Watched extends Waiting {
  readonly place: DirectionPlace;
  readonly sinceMs: number;
  readonly seenAtMs: number;
  /** Why the destination cannot be read. No leader could make progress then. */
  readonly outage: string | undefined;
}

export class UnattendedDirections {
  private readonly watched = new Map<string, Watched>();
  /** Since when each watch of a sleeping direction has had `hasBacklog`. */
  private readonly hintedAtMs = new Map<string, number>();
  /** The destinations that have timed out in this round. Their other topics do not wait for the timeout again. */
  private readonly silent = new Set<string>();

  constructor(
    private readonly context: Context,
    private readonly topics: SupervisedTopics,
  ) {}

  /** Ends when the supervisor stops. Never rejects. */
  async run(): Promise<void> {
    const { clock, clusters, stopping } = this.context;
    if (![...clusters.values()].some(hasSoleSender)) return;
    while (!stopping.aborted) {
      await sleepOrAbort(clock, PAUSE_MS.round, stopping);
      this.silent.clear();
      for (const [key, { place }] of this.watched) if (!this.isLeftToLeader(place)) this.watched.delete(key);
      for (const key of this.hintedAtMs.keys()) if (!this.isLeftToLeader(JSON.parse(key))) this.hintedAtMs.delete(key);
      for (const { name: topic, plan } of [...this.topics.table.rows.values()]) {
        for (const [from, to] of plan.wanted) {
          if (stopping.aborted || !this.isLeftToLeader({ topic, from, to })) continue;
          await this.look({ topic, from, to });
          await sleepOrAbort(clock, PAUSE_MS.direction, stopping);
        }
      }
    }
  }

  *conditions(): Iterable<Condition> {
    for (const { place, cause, sinceMs, seenAtMs, outage } of this.watched.values()) {
      if (seenAtMs - sinceMs < STILL_MS || !this.isLeftToLeader(place)) continue;
      if (outage === undefined) yield { code: 'topicUnattended', place, cause };
      else yield { code: 'directionBlocked', place, cause: outage };
    }
  }

  private isLeftToLeader({ topic, from, to }: DirectionPlace): boolean {
    const cluster = this.context.clusters.get(from);
    if (cluster === undefined || !hasSoleSender(cluster) || this.topics.leadership(from) !== undefined) return false;
    const { wanted = [], clusters = [] } = this.topics.table.rows.get(topic)?.plan ?? {};
    return clusters.includes(to) && wanted.some((pair) => pair[0] === from && pair[1] === to);
  }

  private async look(place: DirectionPlace): Promise<void> {
    const { clock, stopping } = this.context;
    const key = JSON.stringify(place);
    const ask = (signal: AbortSignal) => orAborted(this.ask(place, signal), signal);
    const waiting = await withTimeLimit(clock, ANSWER_MS, ask, stopping).catch(
      (error: unknown): Waiting => ({
        cause: `the progress of the leader of ${place.from} cannot be read: ${messageOf(error)}`,
        marks: ['unreadable'],
      }),
    );
    if (waiting === 'closed') return;
    if (waiting === undefined) return void this.watched.delete(key);
    const before = this.watched.get(key);
    const seenAtMs = clock.now();
    const isStill = before?.marks.every((mark) => waiting.marks.includes(mark)) === true;
    const outage = isStill && waiting.needsDestination ? await this.outageOf(place) : undefined;
    // After an outage, the leader needs time for its next retry.
    const hasRecovered = before?.outage !== undefined && outage === undefined;
    const sinceMs = isStill && !hasRecovered ? before.sinceMs : seenAtMs;
    this.watched.set(key, { ...waiting, place, sinceMs, seenAtMs, outage });
  }

  /** Returns why the topic on the destination cannot be read; undefined if it can, or if its ports cannot show that. */
  private async outageOf({ topic, from, to }: DirectionPlace): Promise<string | undefined> {
    const { clock, clusters, stopping } = this.context;
    const cluster = clusters.get(to);
    if (cluster === undefined) return undefined;
    const silence = `${to} has not answered within ${DESTINATION_MS / 1_000} s`;
    if (this.silent.has(to)) return silence;
    const read = async (signal: AbortSignal) => {
      const open = this.topics.byName.get(topic)?.portsOn(to);
      const readOn = (ports: SupervisedTopic) => orAborted(readLayout(ports, from, signal), signal);
      await (open === undefined ? this.onSleeping(cluster, topic, signal, readOn) : readOn(open));
    };
    try {
      const result = await within(clock, DESTINATION_MS, read, stopping);
      if (result !== 'late') return undefined;
    } catch (error) {
      return `${to} cannot be used: ${messageOf(error)}`;
    }
    this.silent.add(to);
    return silence;
  }

  /** `closed`: the topic is just opening or closing. If it cannot be opened, it has a problem of its own. */
  private async ask(place: DirectionPlace, signal: AbortSignal): Promise<Waiting | 'closed' | undefined> {
    const topic = this.topics.byName.get(place.topic);
    const open = topic?.portsOn(place.from);
    if (open !== undefined) return waitingOn(open, place, topic?.direction(place.from, place.to));
    const cluster = this.context.clusters.get(place.from);
    if (cluster === undefined) return undefined;
    if (this.topics.table.sleeps && (await this.isAtRest(cluster, place))) return undefined;
    return this.onSleeping(cluster, place.topic, signal, (ports) => waitingOn(ports, place)) ?? 'closed';
  }

  /** Opens a sleeping topic for one question. Undefined if the topic does not sleep. */
  private onSleeping<T>(
    cluster: SupervisedCluster,
    topic: string,
    signal: AbortSignal,
    ask: (ports: SupervisedTopic) => Promise<T>,
  ): Promise<T> | undefined {
    return this.topics.table.whileAsleep(topic, async () => {
      const ports = await cluster.openTopic(topic, { signal, onRecreated: () => undefined });
      return orAborted(ask(ports), signal).finally(() => cluster.closeTopic?.(ports));
    });
  }

  /** Asks a short watch, because a topic at rest must stay closed. `hasBacklog` is only a hint, so it has to last. */
  private async isAtRest(cluster: SupervisedCluster, place: DirectionPlace): Promise<boolean> {
    const { clock, clusters } = this.context;
    const destinations = [clusters.get(place.to) ?? { name: place.to }];
    const found = await cluster.watchIdle?.(place.topic, { destinations, onChange: () => undefined });
    if (found === undefined) return false;
    const key = JSON.stringify(place);
    if (!found.hasBacklog) this.hintedAtMs.delete(key);
    else if (!this.hintedAtMs.has(key)) this.hintedAtMs.set(key, clock.now());
    const isHintLasting = clock.now() - (this.hintedAtMs.get(key) ?? Number.POSITIVE_INFINITY) >= STILL_MS;
    try {
      return !isHintLasting && (await found.watch.isUnchanged());
    } finally {
      found.watch.close(false);
    }
  }
}

const hasSoleSender = ({ lead, sharesSegments }: SupervisedCluster) => lead !== undefined && sharesSegments !== true;

/** Reads the layout of a destination once, which opens no producer and changes nothing. */
async function readLayout(ports: SupervisedTopic, from: string, signal: AbortSignal): Promise<void> {
  for await (const _ of ports.remote?.(from).layouts(signal) ?? []) return;
}

/** Undefined if the direction has no backlog outside paused segments, or if the ports cannot show it. */
async function waitingOn(
  ports: SupervisedTopic,
  { from, to }: DirectionPlace,
  direction?: Direction,
): Promise<Waiting | undefined> {
  if (ports.backlogs === undefined || ports.source === undefined) return undefined;
  const backlogs = await ports.backlogs(to);
  // Do not use the source then, because that may create the subscription.
  if (backlogs.size === 0)
    return { cause: `no leader of ${from} has begun to replicate the topic to ${to}`, marks: ['unsubscribed'] };
  const isLate = ([segmentId, entries]: readonly [number, number]) =>
    entries > 0 && !direction?.isPausedHere(segmentId);
  if (![...backlogs].some(isLate)) return undefined;
  const source = withCapabilities(ports.source(to));
  const records =
    (source.needsLateAcknowledgements ? await ports.cursors?.(to).load() : undefined) ??
    new Map<number, CursorRecord>();
  const late = [...(await withoutKept(backlogs, records, () => source))].filter(isLate);
  if (late.length === 0) return undefined;
  // The size of a backlog shows no progress, because producers can add entries as fast as the leader sends them.
  const marks = late.map(async ([segmentId]) => {
    const acknowledged = await source.acknowledged(segmentId);
    const position = await replicatedUpTo(source, segmentId, records.get(segmentId), acknowledged);
    return `${segmentId} ${position && formatSourcePosition(position)}`;
  });
  const backlog = late.reduce((sum, [, entries]) => sum + entries, 0);
  const cause = `the backlog for ${to} is ${backlog}, and no leader of ${from} makes progress on it`;
  return { cause, marks: await Promise.all(marks), needsDestination: true };
}
