/**
 * Makes a source keep the messages of a topic before replication can start, because the destination lacks the topic or is down.
 */

import { ConcurrencyLimit, sleepOrAbort } from '../../../platform/index.js';
import type { TopicSettings } from '../../core/selection/index.js';
import type { SupervisedCluster } from '../../ports/index.js';
import type { Context } from './context.js';
import { RepeatedStep } from './obstacles.js';
import type { DirectionPlace, Obstacle } from './types.js';

/** Number of concurrent calls, because a namespace may have thousands of topics. */
const AT_ONCE = 8;
/** The interval between calls while the source lacks the topic, in milliseconds. */
const MISSING_MS = 5_000;
/** The interval between calls after that, in milliseconds. The subscription may expire, or the topic may be created again. */
const RENEW_MS = 60_000;
/**
 * The replicator gets this time to subscribe first, in milliseconds. That usually saves the call. With
 * `startAt: 'latest'`, only the replicator knows whether a missing subscription is a new one, or has to continue at a stored cursor.
 */
const DELAY_MS = 5_000;

export interface RetentionOwner {
  /** True if the replicator will hardly be the first to subscribe, because a new topic is not on the destination yet. */
  isUrgent(place: DirectionPlace): boolean;
  /** The clusters that have passed their checks. */
  readonly ready: ReadonlyMap<string, SupervisedCluster>;
  settingsOf(topic: string): Pick<TopicSettings, 'directions' | 'startAt'>;
  /** True if the direction has a replicator that has found the segments of the source. It has subscribed by then. */
  isReplicating(place: DirectionPlace): boolean;
  /** True while a reset may be deleting the subscription, to create it at another position. */
  isHalted(place: DirectionPlace): boolean;
}

interface Keeper {
  readonly place: DirectionPlace;
  readonly step: RepeatedStep;
  readonly ending: AbortController;
  readonly ended: Promise<void>;
}

export class EarlyRetention {
  private readonly keepers = new Map<string, Keeper>();
  private readonly calls = new ConcurrencyLimit(AT_ONCE);

  constructor(
    private readonly context: Context,
    private readonly owner: RetentionOwner,
  ) {}

  /** A failed call is not an obstacle any more when the replicator has subscribed. */
  get obstacles(): readonly Obstacle[] {
    return [...this.keepers.values()].flatMap(({ place, step }) =>
      step.obstacles.length > 0 && this.owner.isReplicating(place) ? [] : step.obstacles,
    );
  }

  /** Call this when a cluster has a topic, or may have it. */
  keep(topic: string, from: string): void {
    const cluster = this.owner.ready.get(from);
    if (cluster?.retain === undefined || this.context.stopping.aborted) return;
    for (const [source, to] of this.owner.settingsOf(topic).directions) {
      const place = { topic, from, to };
      const key = JSON.stringify(place);
      if (source !== from || this.keepers.has(key)) continue;
      const step = new RepeatedStep(this.context, 'retain', place);
      const ending = new AbortController();
      const ended = this.run(cluster, place, step, ending.signal).then(() => {
        if (!ending.signal.aborted) this.keepers.delete(key);
      });
      this.keepers.set(key, { place, step, ending, ended });
    }
  }

  /** Call this when the settings have changed. */
  refresh(): void {
    const isWanted = ({ topic, from, to }: DirectionPlace) =>
      this.owner.settingsOf(topic).directions.some(([a, b]) => a === from && b === to);
    void this.end((place) => !isWanted(place));
  }

  /** Ends the calls for some directions. The source keeps what it was asked to keep. Resolves when no such call runs. */
  async end(selects: (place: DirectionPlace) => boolean): Promise<void> {
    const selected = [...this.keepers].filter(([, { place }]) => selects(place));
    for (const [key, { ending }] of selected) {
      ending.abort();
      this.keepers.delete(key);
    }
    await Promise.all(selected.map(([, { ended }]) => ended));
  }

  private async run(
    cluster: SupervisedCluster,
    place: DirectionPlace,
    step: RepeatedStep,
    signal: AbortSignal,
  ): Promise<void> {
    const { owner } = this;
    const { clock } = this.context;
    const startAt = () => owner.settingsOf(place.topic).startAt;
    const isNeeded = () => !signal.aborted && !owner.isReplicating(place);
    let exists: boolean | undefined;
    const retain = async () => {
      const isDue = () => isNeeded() && !owner.isHalted(place);
      const ask = () => cluster.retain?.(place.topic, place.to, startAt() ?? 'earliest', startAt() === undefined);
      exists = await this.calls.run(async () => isDue() && ask());
      return [];
    };
    if (startAt() === 'latest' || !owner.isUrgent(place)) await sleepOrAbort(clock, DELAY_MS, signal);
    while (isNeeded() && (await step.repeat(retain, signal))) {
      await sleepOrAbort(clock, exists ? RENEW_MS : MISSING_MS, signal);
    }
  }
}
