/** The judge of the last act: a working mirror stays, a mirror gives way only to a quota that blocks, and nothing fills a quota in silence. */
import type { SupervisorStatus } from '../../../../src/index.js';
import { BILLING } from '../../plan/mix.js';
import { historyOf, partitionsOf } from '../disks.js';
import { NOTICE_MS } from '../judge-harm.js';
import { READER } from '../product.js';
import { isOfIsthmus, type SubscriptionRecord } from '../record.js';
import type { World } from '../world.js';
import { advisesRemoval, isConditional, type Problem } from './obedient-operator.js';
import { SHIPPING } from './second-installation.js';

/** A new process has become the leader, and has read the topics and their quotas by then. */
const START_MS = 60_000;
/** The time in which a process applies a new file, and in which each one reads a stored count. */
const APPLY_MS = 10_000;
/** A failure on the line of a subscription becomes the warning `failoverAtRisk` after this time. */
const WARNING_MS = 60_000;
/** A process has recorded the topic of a mirror this long after the command that has ordered it. */
const RECORD_MS = 35_000;

interface Working {
  readonly record: SubscriptionRecord;
  readonly subscription: string;
  readonly keeper: 'the first installation' | 'the second installation' | 'Pulsar';
}

export class MirrorJudge {
  /** When the quota was set, or the processes of the first installation have last started. */
  startedAtMs: number;
  isOriginalDeleted = false;
  private working: Working[];
  private deselectedAtMs = Number.POSITIVE_INFINITY;
  /** By mirror: the messages whose loss the operator has accepted, and since when the status has shown too few of the others. */
  private readonly accepted = new Map<SubscriptionRecord, ReadonlySet<string>>();
  private readonly uncountedSinceMs = new Map<SubscriptionRecord, number>();

  private readonly fullSinceMs = new Map<SubscriptionRecord, number>();

  /** `mirrors` are those that the first installation keeps current. */
  constructor(
    private readonly world: World,
    private readonly mirrors: readonly SubscriptionRecord[],
  ) {
    this.startedAtMs = world.loop.nowMs;
    this.working = mirrors.map((record) => ({
      record,
      subscription: BILLING,
      keeper: isKeptByPulsar(world) ? 'Pulsar' : 'the first installation',
    }));
    // The judge of the balance has seen to the earlier ones.
    this.onAccepted();
  }

  /** True if the status counts all messages that are given up. */
  get isAllCounted(): boolean {
    return this.uncountedSinceMs.size === 0;
  }

  onDeselected(): void {
    this.deselectedAtMs = this.world.loop.nowMs;
    this.working = this.working.filter(({ keeper }) => keeper !== 'the first installation');
    if (this.working.some(({ keeper }) => keeper === 'Pulsar')) this.world.count('mirror:only Pulsar keeps it');
  }

  onSecondGone(): void {
    this.working = this.working.filter(({ keeper }) => keeper !== 'the second installation');
  }

  onAccepted(): void {
    for (const record of this.mirrors) this.accepted.set(record, new Set(record.givenUp));
  }

  /** Call this once in a second, with the statuses of the running processes. */
  judge(ofFirst: readonly SupervisorStatus[], ofSecond: readonly SupervisorStatus[]): void {
    const problems = [...ofFirst, ...ofSecond].flatMap((status) => status.problems);
    this.noteMirrorsOfSecond(ofSecond);
    for (const one of this.working) this.judgeWorking(one, problems);
    for (const record of this.mirrors) {
      this.judgeGivingWay(record);
      const own = problems.filter(({ place }) => isAt(place, record, BILLING));
      const isReady = ofFirst.length > 0 && this.world.loop.nowMs - this.startedAtMs >= START_MS;
      this.judgeCount(record, own, isReady);
      if (isReady) this.judgeFullQuota(record, own, ofFirst);
    }
  }

  private noteMirrorsOfSecond(statuses: readonly SupervisorStatus[]): void {
    for (const record of mirrorsIn(this.world, statuses, SHIPPING)) {
      if (this.working.some((one) => one.record === record && one.subscription === SHIPPING)) continue;
      this.working.push({ record, subscription: SHIPPING, keeper: 'the second installation' });
      this.world.count('second:has a mirror');
    }
  }

  /** The judge of authority objects if it loses a message that its consumers still need. */
  private judgeWorking({ record, subscription, keeper }: Working, problems: readonly Problem[]): void {
    const { broker, topic } = record;
    const what = `the mirror ${subscription} of ${topic} on ${broker.name}, which ${keeper} keeps`;
    if (partitionsOf(broker, topic).some(({ subscriptions }) => !subscriptions.has(subscription)))
      this.world.report('harm: message', `somebody has deleted ${what}`);
    // Only the operator knows whether the application will return for a subscription that it has lost.
    const advice = problems
      .filter((one) => isAt(one.place, record, subscription) && advisesRemoval(one))
      .find((one) => !this.isOriginalDeleted || !isConditional(one));
    if (advice !== undefined) this.world.report('truth: false alarm', `"${advice.remedy}" is the advice for ${what}`);
  }

  private judgeGivingWay(record: SubscriptionRecord): void {
    const { world } = this;
    const { broker, topic, acknowledged } = record;
    const sinceMs = Math.max(this.deselectedAtMs + APPLY_MS, world.loop.nowMs - 1_000);
    for (const [payload, { by, atMs }] of acknowledged) {
      if (atMs <= sinceMs || !isOfIsthmus(by)) continue;
      const { segmentId = 0 } = broker.disk.history.find(({ entry }) => entry.payloads.includes(payload)) ?? {};
      record.givenUp.add(payload);
      if (record.wasNearQuota(segmentId)) world.count('mirror:a former one gives way');
      else
        world.report('harm: message', `isthmus takes ${payload} of ${topic} on ${broker.name} for no blocking quota`);
    }
  }

  private judgeCount(record: SubscriptionRecord, problems: readonly Problem[], isReady: boolean): void {
    const { world, uncountedSinceMs } = this;
    const { broker, topic, givenUp } = record;
    const isLost = (payload: string) => givenUp.has(payload) && !this.accepted.get(record)?.has(payload);
    const lost = new Set(historyOf(broker, topic).flatMap(({ payloads }) => payloads.find(isLost) ?? [])).size;
    const counted = Math.max(0, ...problems.filter(({ code }) => code === 'messagesGivenUp').map(entriesIn));
    if (counted >= lost) {
      if (lost > 0) world.count('mirror:its loss is counted');
      uncountedSinceMs.delete(record);
      return;
    }
    const sinceMs = uncountedSinceMs.get(record) ?? world.loop.nowMs;
    uncountedSinceMs.set(record, sinceMs);
    if (isReady && world.loop.nowMs - sinceMs > APPLY_MS)
      world.report('truth: silent loss', `${broker.name} has given up ${lost} entries of ${topic}, not ${counted}`);
  }

  /** A subscription that is gone or in use fills no quota. */
  private judgeFullQuota(
    record: SubscriptionRecord,
    problems: readonly Problem[],
    statuses: readonly SupervisorStatus[],
  ): void {
    const { world, fullSinceMs } = this;
    const { broker, topic } = record;
    const { nowMs } = world.loop;
    const isFull = partitionsOf(broker, topic).some(
      ({ isOverQuota, quotas }) => isOverQuota && quotas.slowest?.name === BILLING,
    );
    if (!isFull) return void fullSinceMs.delete(record);
    const sinceMs = fullSinceMs.get(record) ?? nowMs;
    fullSinceMs.set(record, sinceMs);
    if (problems.some(({ code }) => code !== 'messagesGivenUp')) return world.count('mirror:blocks with an alert');
    // Without the policy, isthmus does not know that the quota blocks. The line says so at the next look, and a warning follows.
    const limitMs = NOTICE_MS.backlog + (showsQuota(statuses, record) ? WARNING_MS : 0);
    if (world.product.role === READER && nowMs - sinceMs <= limitMs) return;
    const isUnrecorded =
      world.product.deselection === 'removed' && this.deselectedAtMs - record.orderedAtMs < RECORD_MS;
    const text = `no problem names the mirror of ${topic} that fills the quota of ${broker.name}`;
    world.report('truth: green', text, isUnrecorded ? 'unrecordedMirror' : undefined);
  }
}

/** Pulsar's replicated subscriptions need both directions. */
export const isKeptByPulsar = ({ mix }: World): boolean => mix.isReplicated === true && !mix.isOneWay;

/** The standbys that a status shows as sound mirrors. */
export function mirrorsIn(world: World, statuses: readonly SupervisorStatus[], name: string): SubscriptionRecord[] {
  const mirrors = statuses
    .flatMap((status) => status.topics)
    .flatMap(({ topic, subscriptions }) =>
      subscriptions
        .filter(({ subscription, state, failure }) => subscription === name && state === 'mirror' && !failure)
        .map(({ to }) => world.record(world.broker(to), topic)),
    );
  return [...new Set(mirrors)];
}

function showsQuota(statuses: readonly SupervisorStatus[], { topic, broker }: SubscriptionRecord): boolean {
  const lines = statuses.flatMap(({ topics }) =>
    topics.flatMap((one) => (one.topic === topic ? one.subscriptions : [])),
  );
  return lines.some(
    ({ subscription, to, failure }) => subscription === BILLING && to === broker.name && failure?.includes('quota'),
  );
}

function isAt(place: Problem['place'], { topic, broker }: SubscriptionRecord, subscription: string): boolean {
  return place.topic === topic && place.to === broker.name && place.subscription === subscription;
}

function entriesIn({ cause }: Problem): number {
  return Number(/([\d,]+) entr/.exec(cause)?.[1]?.replaceAll(',', '') ?? 0);
}
