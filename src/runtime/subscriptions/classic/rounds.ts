/** The rounds of the follower in one direction, and the lines of the status that they yield. */
import { messageOf } from '../../../core/errors.js';
import { grantOf, isStillMirror } from '../../../core/subscriptions/index.js';
import type { FollowedSubscription } from '../failover/follower.js';
import { type Planned, type Snapshot, type StandbyDirection, sumOf } from './direction.js';
import { createMissing } from './mirrors.js';
import { QuotaRelief, type ReliefOptions } from './quota-relief.js';
import { orphanReason, quotaReason, reasonOf } from './reasons.js';
import { areLinked, type Roles } from './roles.js';

export interface RoundsOptions extends ReliefOptions {
  readonly topic: string;
  readonly subscriptions: readonly string[];
  readonly leads: (cluster: string) => boolean;
  /** Called when a subscription begins to follow in a direction. */
  readonly onBegun: (subscription: string, from: string, to: string) => void;
}

export const ROUND_MS = 3_000;
/** A round that takes longer makes the last number too low. */
const LATE_MS = 30_000;
/** Each write of marks goes to the standby's metadata store. */
const MARKS_MS = 30_000;
/** After this many rounds without a change, only one of `checkEvery` rounds makes a plan, or asks the standby. */
const QUIET = { unplanned: 3, unasked: 20, checkEvery: 5 };

interface Line extends Partial<Pick<FollowedSubscription, 'repeats' | 'failure' | 'isSkipping'>> {
  readonly atMs: number;
  /** When the last round has ended that acknowledged something. */
  readonly flowedAtMs?: number | undefined;
}

export class Rounds {
  /** When a round has last looked after both clusters. */
  attendedAtMs = Number.NEGATIVE_INFINITY;
  isRunning = false;
  private readonly known = new Map<string, Line>();
  /** The running round, and those that wait for it. */
  private due = 0;
  private quiet = { rounds: 0, state: '' };
  /** The subscriptions whose acknowledgements wait until the consumers of the standby leave. */
  private readonly heldUp = new Set<string>();
  private readonly relief: QuotaRelief;
  private markedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    readonly direction: StandbyDirection,
    private readonly roles: Roles,
    private readonly options: RoundsOptions,
  ) {
    this.relief = new QuotaRelief(direction, options);
  }

  lines(): readonly FollowedSubscription[] {
    const { from, to } = this.direction;
    return [...this.known].flatMap(([subscription, { atMs, repeats, failure, isSkipping }]) => {
      const ageMs = this.options.clock.now() - atMs;
      const late = ageMs > LATE_MS ? `${to.cluster} has not caught up for more than ${LATE_MS / 1_000} s` : undefined;
      const line = { subscription, from: from.cluster, to: to.cluster, repeats, ageMs, isSkipping };
      return this.isWanted(subscription) ? { ...line, failure: from.failure ?? from.omission ?? failure ?? late } : [];
    });
  }

  /** A round that is due while another one runs begins after it. */
  async start(): Promise<void> {
    if (this.due++ > 0) return;
    for (; this.due > 0 && !this.direction.options.signal.aborted; this.due = Math.min(1, this.due - 1)) {
      const atMs = this.options.clock.now();
      const names = this.options.subscriptions.filter((name) => this.isDue(name));
      if (names.length === 0) this.quiet.state = '';
      if (this.known.size === 0) this.direction.reset();
      if (names.length === 0) continue;
      this.isRunning = true;
      await this.round(names, atMs).catch((error: unknown) => {
        this.quiet.state = '';
        for (const name of names) this.note(name, messageOf(error));
      });
      this.isRunning = false;
    }
  }

  private isWanted(name: string): boolean {
    const { from, to } = this.direction;
    if (this.roles.activeOf(from, name) !== from || !this.options.leads(from.cluster)) return false;
    // Of three clusters, two need not replicate with each other.
    const isUnrelated = this.roles.views.length > 2 && from.hasTopic && from.partitions && !areLinked(from, to);
    const isPossible = to.failure !== undefined || (to.hasTopic === true && !isUnrelated);
    return isPossible && (from.of(name).exists || to.of(name).exists);
  }

  /** Notes why a subscription cannot follow now. */
  private isDue(name: string): boolean {
    if (!this.isWanted(name)) {
      this.known.delete(name);
      return false;
    }
    const obstacle = this.obstacleOf(name);
    if (obstacle !== undefined || !this.known.has(name))
      this.note(name, obstacle ?? 'the first round has not ended yet');
    return obstacle === undefined;
  }

  private obstacleOf(name: string): string | undefined {
    const { from, to } = this.direction;
    if ((from.failure ?? to.failure) !== undefined) return from.failure ?? to.failure;
    if (!from.of(name).exists) return orphanReason(this.placeOf(name));
    if (!to.of(name).hasConsumers) this.heldUp.delete(name);
    else if (from.of(name).hasConsumers || this.heldUp.has(name)) {
      const where = from.of(name).hasConsumers ? `${from.cluster} and on` : 'the standby';
      return `consumers are connected on ${where} ${to.cluster}`;
    }
    if (to.of(name).exists || this.roles.of(from, name)?.term || !areLinked(from, to)) return undefined;
    return `${to.cluster} lacks the subscription until a consumer acknowledges, or the setting active names a cluster`;
  }

  private note(name: string, failure: string | undefined): void {
    this.known.set(name, { atMs: this.options.clock.now(), ...this.known.get(name), flowedAtMs: undefined, failure });
  }

  private async round(wanted: readonly string[], atMs: number): Promise<void> {
    const { direction, roles, quiet } = this;
    const { from, to } = direction;
    const others = roles.views.filter((one) => one !== from && one !== to);
    const stateOf = () => [from.changes, to.changes, ...wanted.map((name) => `${name} ${to.of(name).mirror}`)].join();
    const isQuiet = (rounds: number) =>
      quiet.rounds > rounds && quiet.rounds % QUIET.checkEvery > 0 && quiet.state === stateOf();
    quiet.rounds++;
    const awaitsCopies = () => roles.views.some((one) => one.hasUnsent(to));
    if (isQuiet(QUIET.unasked) && !awaitsCopies() && wanted.every((name) => from.of(name).hasConsumers)) {
      await roles.refresh(from);
      if (isQuiet(QUIET.unasked)) return this.keepLines(wanted, atMs);
    }
    let snapshot = await direction.snapshot(roles.refresh, others);
    if (isQuiet(QUIET.unplanned)) return this.keepLines(wanted, atMs);
    this.attendedAtMs = this.options.clock.now();
    let isCreated = false;
    for (const name of wanted.filter((one) => this.isDue(one))) {
      const activation = roles.of(from, name);
      if (activation?.term && (await createMissing(direction, name, activation, snapshot, 'searched')))
        isCreated = true;
    }
    if (isCreated) snapshot = await direction.snapshot(roles.refresh, others);
    if (quiet.state !== stateOf()) this.quiet = { rounds: 0, state: stateOf() };
    const names = wanted.filter((name) => this.isDue(name));
    await direction.survey(names, snapshot);
    await this.apply(names, snapshot, atMs);
  }

  private keepLines(names: readonly string[], atMs: number): void {
    this.attendedAtMs = this.options.clock.now();
    for (const name of names) this.known.set(name, { ...this.known.get(name), atMs });
  }

  private async apply(names: readonly string[], snapshot: Snapshot, atMs: number): Promise<void> {
    const { direction, roles } = this;
    const { from, to } = direction;
    const planAll = () => new Map(names.filter((name) => this.isDue(name)).map((name) => [name, this.plan(name)]));
    let all = planAll();
    // A switch changes roles, which only the statistics show. It needs stopped consumers, so a steady flow can do without them.
    const isFlowing = (name: string) =>
      atMs - (this.known.get(name)?.flowedAtMs ?? Number.NEGATIVE_INFINITY) < 1.5 * ROUND_MS;
    const resumes = [...all].some(([name, plans]) => sumOf(plans, 'entries') > 0 && !isFlowing(name));
    const isOld = this.options.clock.now() - atMs > LATE_MS;
    if (isOld) await roles.refresh(to);
    if (isOld || (resumes && to.lookedAtMs < atMs)) {
      await to.look();
      all = planAll();
    }
    for (const [name, plans] of all) {
      if (to.of(name).hasConsumers && plans.some(({ added }) => added.length > 0)) this.heldUp.add(name);
      if (!this.isDue(name)) all.delete(name);
    }
    const isMarkDue = atMs - this.markedAtMs >= MARKS_MS;
    if (isMarkDue) this.markedAtMs = atMs;
    await to.acknowledge([...all.values()].flat(), 'brief').finally(async () => {
      for (const [name, plans] of all)
        await direction.storeMarks(name, plans, isMarkDue ? ['forgotten', 'unproven', 'lost'] : ['forgotten']);
    });
    for (const [name, plans] of all) {
      const repeats = sumOf(plans, 'messages') + sumOf(plans, 'doubted') + sumOf(plans, 'unproven');
      const place = this.placeOf(name);
      const quota = await this.relief
        .run(name, plans, snapshot)
        .then((isFull) => (isFull ? quotaReason(place) : undefined), messageOf);
      const failure = roles.failureOf(to, name) ?? reasonOf(plans, from.of(name).shown.size, place) ?? quota;
      const hasFlowed = sumOf(plans, 'entries') > 0;
      const flowedAtMs = hasFlowed ? this.options.clock.now() : this.known.get(name)?.flowedAtMs;
      if (hasFlowed) this.quiet.rounds = 0;
      if (this.known.get(name)?.repeats === undefined) this.options.onBegun(name, from.cluster, to.cluster);
      this.known.set(name, { atMs, repeats, failure, flowedAtMs, isSkipping: plans.some(({ skips }) => skips) });
    }
  }

  private plan(name: string): readonly Planned[] {
    const { direction } = this;
    const standby = direction.to.of(name);
    const isFromActive = standby.role?.active === direction.from.cluster;
    const planned = () =>
      direction.plan(name, grantOf({ isMirror: standby.mirror === 'mirror', isFromActive, isConfirmed: false }));
    const plans = planned();
    if (standby.mirror !== 'unsure' || !isStillMirror(direction.from.of(name), plans)) return plans;
    standby.confirmMirror();
    return planned();
  }

  private placeOf(name: string) {
    return { topic: this.options.topic, name, from: this.direction.from.cluster, to: this.direction.to.cluster };
  }
}
