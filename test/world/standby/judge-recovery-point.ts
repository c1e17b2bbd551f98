/** The judge of the recovery point: the status shows what Pulsar's replicators owe, and raises no alarm while they work. */
import type { SupervisorStatus } from '../../../src/index.js';
import { cursorName } from '../broker/replicator.js';
import { BILLING } from '../plan/mix.js';
import { countOf, messagesOn, owedOn, partitionsOf, type Stored, storedOn } from './disks.js';
import type { World } from './world.js';

type Place = Readonly<Record<'topic' | 'from' | 'to', string>>;

/** The manual: a figure is at most 45 s old, a problem takes two minutes, and a search is repeated after a minute. */
const WITHIN_MS = { figure: 45_000, problem: 120_000, search: 90_000 };
const JUDGE_MS = 3_000;
const CODES = ['replicatorMissing', 'replicatorStalled', 'lagging', 'lagUnknown'];

const keyOf = ({ topic, from, to }: Partial<Place>) => `${topic} ${from} ${to}`;

export class RecoveryPointJudge {
  /** Since when each fact has held in a calm world, as of the last judgement and of the present one. */
  private before = new Map<string, number>();
  private since = new Map<string, number>();
  private judgedAtMs = 0;

  constructor(private readonly world: World) {}

  judgeStatus(statuses: readonly SupervisorStatus[]): void {
    const { loop, calmAtMs, mix } = this.world;
    if (loop.nowMs - this.judgedAtMs < JUDGE_MS) return;
    this.judgedAtMs = loop.nowMs;
    this.before = this.since;
    this.since = new Map();
    if (loop.nowMs < calmAtMs || !(mix.follows || mix.audit)) return;
    for (const topic of mix.topics)
      for (const from of mix.clusters)
        for (const to of mix.clusters.filter((name) => name !== from))
          this.judgeDirection({ topic, from, to }, statuses);
    for (const { topic, subscriptions } of statuses.flatMap(({ topics }) => topics))
      for (const line of subscriptions) this.judgeLine({ ...line, topic });
  }

  private judgeDirection(place: Place, statuses: readonly SupervisorStatus[]): void {
    const { world } = this;
    const { topic, from, to } = place;
    const key = keyOf(place);
    const lag = statuses.flatMap(({ lags }) => lags).find((one) => keyOf(one) === key);
    const problem = statuses
      .flatMap(({ problems }) => problems)
      .find((one) => CODES.includes(one.code) && keyOf(one.place) === key);
    const shows = `${key} shows ${JSON.stringify(lag)} and ${problem?.cause ?? 'no problem'}`;
    if (!world.replicates(from, to)) {
      if (problem !== undefined) world.report('truth: false alarm', `${shows}, although it is left out on purpose`);
      return;
    }
    const source = world.broker(from);
    if (partitionsOf(source, topic).some(({ subscriptions }) => !subscriptions.has(cursorName(to)))) {
      if (this.lastedMs(`vanished ${key}`) > WITHIN_MS.problem && problem === undefined)
        world.report('truth: green', `${shows}, although it has no replicator`);
      return;
    }
    const waiting = storedOn(source, topic, cursorName(to)).filter(({ isOpen }) => isOpen);
    const waitedMs = (all: readonly Stored[]) =>
      Math.max(0, ...all.map((one) => this.lastedMs(`waits ${key} ${one.partition} ${one.entry.position}`)));
    const owedMs = waitedMs(waiting.filter((one) => isOwed(one, to)));
    if (owedMs > WITHIN_MS.figure) {
      world.count('recovery point:lags');
      if (lag?.state !== 'behind' || (lag.lagMs ?? 0) < owedMs - WITHIN_MS.figure)
        world.report('truth: green', `${shows}, although a message has waited for ${owedMs} ms`);
    }
    if (owedMs > WITHIN_MS.problem && problem === undefined) world.report('progress: unnamed', shows);
    if (waitedMs(waiting) > JUDGE_MS || this.lastedMs(`flows ${key}`) <= WITHIN_MS.figure) return;
    world.count('recovery point:flows');
    if (lag?.state !== 'upToDate' || problem !== undefined) world.report('truth: false alarm', shows);
  }

  private judgeLine(line: Place & SupervisorStatus['topics'][number]['subscriptions'][number]): void {
    const { world } = this;
    const { topic, from, to, misses, skips, isEstimate, failure } = line;
    const key = keyOf(line);
    const there = messagesOn(world.broker(to), topic, BILLING);
    const delivered = new Set(there.flatMap(({ id, isOpen }) => (isOpen ? id : [])));
    const lacking = owedOn(world.broker(from), topic, BILLING).filter(({ id }) => !delivered.has(id));
    const byId = new Map(lacking.filter((one) => isOwed(one, to)).map((one) => [one.id, one]));
    const lasting = countOf(
      [...byId.values()].filter(({ id }) => this.lastedMs(`lacks ${key} ${id}`) > WITHIN_MS.search),
    );
    const shows = `${JSON.stringify(line)}, although ${to} lacks ${lasting} messages`;
    if (lasting > 0) world.count('recovery point:lacks');
    // Of a lacking subscription, or copies without positions, only the failure can tell.
    const shown = misses === undefined || skips === undefined ? Number.POSITIVE_INFINITY : misses + skips;
    if (failure === undefined && shown < (isEstimate ? Math.min(1, lasting) : lasting))
      world.report('truth: green', shows);
    if (
      lacking.length === 0 &&
      this.lastedMs(`has all ${key}`) > WITHIN_MS.search &&
      (skips || (misses && !isEstimate))
    )
      world.report('truth: false loss', shows);
  }

  /** Notes that a fact holds now, and returns for how long it has. */
  private lastedMs(fact: string): number {
    const { nowMs } = this.world.loop;
    const sinceMs = this.before.get(fact) ?? nowMs;
    this.since.set(fact, sinceMs);
    return nowMs - sinceMs;
  }
}

function isOwed({ entry: { isMarker, origin, replicateTo } }: Stored, to: string): boolean {
  return !isMarker && origin === undefined && replicateTo?.includes(to) !== false;
}
