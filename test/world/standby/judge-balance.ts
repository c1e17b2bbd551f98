/**
 * The judge of the outcome. Whatever has happened, a standby that keeps messages which the consumers' cluster does not owe is not green,
 * and a mirror that isthmus has created blocks no producer with them.
 */
import type { SupervisorStatus } from '../../../src/index.js';
import type { Broker } from '../broker/broker.js';
import { cursorName } from '../broker/replicator.js';
import { BILLING } from '../plan/mix.js';
import { messagesOn, partitionsOf, type Stored } from './disks.js';
import { NOTICE_MS } from './judge-harm.js';
import { isKeptByPulsar } from './last-act/judge-mirrors.js';
import type { SubscriptionRecord } from './record.js';
import type { World } from './world.js';

const LOOK_MS = 3_000;
/** A minute of rounds, and three calm ones: to read the message, to count it, and to end the minute. */
const REPORT_MS = 100_000;
/** The time in which a calm follower sees that a surplus or a subscription is gone. */
const SEEN_MS = 30_000;

export class BalanceJudge {
  /** True while a surplus has no problem yet. */
  isWaiting = false;
  /** Since when each condition has held. */
  private since = new Map<string, number>();
  private lookedAtMs = 0;
  /** The mirrors that have worked since the last fault, so that isthmus knows them to be unused. */
  private readonly known = new Map<SubscriptionRecord, { readonly from: string; readonly losses: number }>();

  constructor(private readonly world: World) {}

  /** True if isthmus must know that a subscription which the active cluster creates now is not the original of this mirror. */
  isOrphan(record: SubscriptionRecord, active: Broker, partition: number): boolean {
    const sinceMs = this.since.get(`followed ${record.topic} ${active.name} ${record.broker.name} ${partition}`);
    return sinceMs !== undefined && this.lookedAtMs - sinceMs >= SEEN_MS;
  }

  /** Call this once in a second. */
  judgeStatus(statuses: readonly SupervisorStatus[]): void {
    const { world } = this;
    const { nowMs } = world.loop;
    if (nowMs - this.lookedAtMs < LOOK_MS) return;
    this.lookedAtMs = nowMs;
    this.isWaiting = false;
    const before = this.since;
    this.since = new Map();
    if (!world.mix.follows || nowMs < world.calmAtMs || world.brokers.some(({ isUp }) => !isUp))
      return this.known.clear();
    const lasts = (key: string) => {
      this.since.set(key, before.get(key) ?? nowMs);
      return nowMs - (before.get(key) ?? nowMs);
    };
    for (const record of world.records) {
      this.judgeLoss(record, statuses);
      const { home } = world.application(record.topic);
      const place = `${record.topic} ${home.name} ${record.broker.name}`;
      if (world.areRelated(home.name, record.broker.name))
        this.judge(record, home, statuses, (key) => lasts(key.replace('PLACE', place)));
      else this.known.delete(record);
    }
  }

  /** No operator of these worlds accepts a loss, so only a restore of the standby can end its report. */
  private judgeLoss({ broker, topic, gaveUpAtMs }: SubscriptionRecord, statuses: readonly SupervisorStatus[]): void {
    const { world } = this;
    if (gaveUpAtMs === undefined || world.loop.nowMs - gaveUpAtMs < LOOK_MS) return;
    if (world.setbacks.some(({ cluster, atMs }) => cluster === broker.name && atMs >= gaveUpAtMs)) return;
    const problems = statuses.flatMap((status) => status.problems);
    if (
      problems.some(
        ({ code, place }) => code === 'messagesGivenUp' && place.topic === topic && place.to === broker.name,
      )
    )
      world.count('balance:loss reported');
    else world.report('truth: green', `no problem says that ${broker.name} has given up messages of ${topic}`);
  }

  private judge(
    record: SubscriptionRecord,
    home: Broker,
    statuses: readonly SupervisorStatus[],
    lasts: (key: string) => number,
  ): void {
    const { world, known } = this;
    const { broker, topic } = record;
    const { nowMs } = world.loop;
    const lines = statuses.flatMap(({ topics }) =>
      topics.flatMap((one) => (one.topic === topic ? one.subscriptions : [])),
    );
    const line = lines.find(
      ({ subscription, from, to }) => subscription === BILLING && from === home.name && to === broker.name,
    );
    const problems = statuses
      .flatMap((status) => status.problems)
      .filter(({ place }) => (place.topic ?? topic) === topic);
    const isGreen =
      problems.every(({ code }) => code === 'messagesGivenUp') && lines.every(({ failure }) => failure === undefined);
    const last = known.get(record);
    const isUntouched = record.use === undefined && record.visitors + record.commands === 0;
    if (
      !isUntouched ||
      line === undefined ||
      line.state === 'stopped' ||
      last?.from !== home.name ||
      last.losses !== record.losses
    )
      known.delete(record);
    if (isUntouched && line?.state === 'mirror' && line.failure === undefined)
      known.set(record, { from: home.name, losses: record.losses });
    const atHome = messagesOn(home, topic, BILLING);
    const open = messagesOn(broker, topic, BILLING).filter(({ isOpen }) => isOpen);
    const originals = partitionsOf(home, topic).map(({ subscriptions }) => subscriptions.has(BILLING));
    const owed = atHome.filter(({ isOpen, partition }) => isOpen && originals[partition]);
    const isSurplus = this.surplusTest(home, topic, owed);
    let hasSurplus = false;
    for (const [id, partition] of partitionsOf(broker, topic).entries()) {
      if (!partition.subscriptions.has(BILLING)) continue;
      if (known.has(record)) lasts(`followed PLACE ${id}`);
      const backlog = open.filter((one) => one.partition === id);
      const first = backlog.find(isSurplus);
      if (first === undefined) continue;
      hasSurplus = true;
      const what = `${first.id} of ${partition.name} on ${broker.name}, which ${home.name} does not owe`;
      // isthmus does not read far into a backlog, and the backlog of consumers that lag can hide a message from its count.
      const isVisible = owed.every((one) => one.partition !== id || nowMs - one.entry.publishedAtMs < LOOK_MS);
      if (isGreen && isVisible) {
        this.isWaiting = true;
        if (lasts(`green PLACE ${first.id}`) > REPORT_MS) world.report('truth: green', `no problem names ${what}`);
      }
      const isBlocking = partition.isOverQuota && partition.quotas.slowest?.name === BILLING && first === backlog[0];
      const isNamed = world.mix.processes.some((name) => world.product.activeOf(name) === broker.name);
      const isDue = nowMs - world.policyAtMs > NOTICE_MS.policy;
      // The manual: a mirror that Pulsar keeps current gives nothing up, and the operator decides.
      const isLeftToOperator =
        isKeptByPulsar(world) && originals.includes(true) && problems.some(({ code }) => code === 'standbyNearQuota');
      if (
        isBlocking &&
        !isLeftToOperator &&
        record.isOurs &&
        known.has(record) &&
        !isNamed &&
        isDue &&
        lasts(`full PLACE ${id}`) > NOTICE_MS.backlog
      )
        world.report('harm: producers', `a mirror of isthmus fills a quota with ${what}`);
    }
    if (line?.state !== 'mirror' || line.surplus === undefined) return;
    world.count('balance:reported');
    if (hasSurplus || lasts('false PLACE') <= SEEN_MS) return;
    const hasLowerPosition = ({ entry, partition }: Stored) =>
      entry.origin === undefined &&
      atHome.some(
        (old) =>
          old.partition === partition &&
          old.entry.origin === broker.name &&
          old.entry.publishedAtMs < entry.publishedAtMs &&
          (old.entry.sourcePosition ?? 0) > entry.position,
      );
    world.report(
      'truth: false alarm',
      `the status counts ${line.surplus} messages of ${topic} that only ${broker.name} keeps`,
      open.some(hasLowerPosition) ? 'lowerPositions' : undefined,
    );
  }

  /** A message on its way to the consumers is owed too. */
  private surplusTest(home: Broker, topic: string, owed: readonly Stored[]): (one: Stored) => boolean {
    const senders = this.world.brokers.filter(({ name }) => this.world.replicates(name, home.name));
    const pending = senders
      .flatMap((one) => messagesOn(one, topic, cursorName(home.name)))
      .filter(({ isOpen, entry }) => isOpen && !entry.origin && entry.replicateTo?.includes(home.name) !== false);
    const ids = new Set([...owed, ...pending].map(({ id }) => id));
    return ({ id }) => !ids.has(id);
  }
}
