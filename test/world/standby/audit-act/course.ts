/** The course of the audit's act. All is calm, and no cluster has a retention. The operator repairs a loss, and accepts what is left. */
import type { SupervisorStatus } from '../../../../src/index.js';
import type { Direction } from '../../judges/record.js';
import type { Rule } from '../../judges/violation.js';
import type { KnownFault } from '../../known-faults.js';
import { historyOf, idOf, messagesOn, partitionsOf } from '../disks.js';
import { type Drop, dropBacklog, trimTopic } from '../dropped-backlog.js';
import { lossProblems } from '../judge-losses.js';
import { ObedientOperator } from '../last-act/obedient-operator.js';
import { retentionOf } from '../policies.js';
import { mistypeFile } from '../typo.js';
import type { World } from '../world.js';
import type { AuditAct } from './plan.js';

/** The audit compares every 30 s, so each process has seen a change after this time. */
const COMPARED_SECONDS = 70;
/** A comparison also waits for a replicator that stands still, and a new process has to become the leader. */
const NOTICE_SECONDS = 180;
const LAG_SECONDS = 12;

/** Lets a second pass, and returns the statuses. */
type Tick = () => Promise<readonly SupervisorStatus[]>;

export function runAuditAct(world: World, act: AuditAct, tick: Tick): Promise<void> {
  return new Course(world, act, tick).run();
}

class Course {
  private readonly direction: Direction;
  private statuses: readonly SupervisorStatus[] = [];
  /** How many messages the audit could not compare before the act. */
  private earlierNotCompared = 0;
  private lastLostAtMs = 0;

  constructor(
    private readonly world: World,
    private readonly act: AuditAct,
    private readonly tick: Tick,
  ) {
    this.direction = { topic: world.mix.topics[0] ?? '', from: 'a', to: 'b' };
  }

  async run(): Promise<void> {
    const { world, act } = this;
    if (world.lacksPositions('a') || world.mayDropCopiesOf('a')) return;
    await this.clearEarlierLosses();
    for (const broker of world.brokers) world.setPolicies(broker, retentionOf(0));
    await this.staysGreen();
    if (act.drop !== undefined) await this.loseAndRecover(act.drop);
    else {
      await this.mistype();
      await this.staysGreen();
      world.count('audit act:a healthy topic stays green');
    }
    const resting = () => [...world.copies.restingAudits(this.statuses)];
    await this.until(() => resting().length === 0, 'progress: audit', resting()[0]?.text ?? '');
  }

  private get audits() {
    const { topic, from, to } = this.direction;
    const all = this.statuses.flatMap(({ audits }) => audits);
    return all.filter((audit) => audit.topic === topic && audit.from === from && audit.to === to);
  }

  private get notCompared(): number {
    return Math.max(0, ...this.audits.map(({ notCompared = 0 }) => notCompared));
  }

  /** `auditGaveWay` lasts an hour, and no command ends it. So it counts only if more messages were passed over than before the act. */
  private get problems() {
    const isEarlier = this.notCompared <= this.earlierNotCompared;
    return lossProblems(this.statuses, this.direction).filter(({ code }) => code !== 'auditGaveWay' || !isEarlier);
  }

  private get isReported(): boolean {
    return this.problems.some(({ place }) => place.from !== undefined);
  }

  /** True if a complete comparison has begun after the last lost message. */
  private get isAllCompared(): boolean {
    return this.audits.some(({ verifiedUpToMs = 0 }) => verifiedUpToMs > this.lastLostAtMs);
  }

  private async clearEarlierLosses(): Promise<void> {
    await this.pass(COMPARED_SECONDS);
    this.earlierNotCompared = this.notCompared;
    if (this.isReported) await this.accept();
  }

  private async loseAndRecover(drop: Drop): Promise<void> {
    const { world, act } = this;
    const { lost, isTraceless } = await this.lose(drop);
    const silence = `the status shows no loss of ${lost.join(' ')}`;
    const knownSilence = () => (isTraceless() ? 'tracelessDrop' : undefined);
    await this.until(() => this.isReported, 'truth: silent loss', silence, knownSilence);
    if (world.violations.size > 0) return;
    const kept = this.storedAmong(lost);
    if (drop === 'replicator' && kept.length < lost.length)
      world.report('harm: message', `the audit keeps only ${kept.length} of ${lost.length} lost entries`);
    const isInterrupted = act.typo !== undefined && !this.isAllCompared;
    await this.mistype();
    await this.pass(act.ignoredSeconds);
    if (drop === 'replicator') this.trim();
    const { isAllCompared } = this;
    await this.command('verify', '--repair');
    if (drop === 'replicator' && !isAllCompared) await this.repairRest();
    if (world.violations.size > 0) return;
    const copies = historyOf(world.broker('b'), this.direction.topic).map(idOf);
    const isInDoubt = this.notCompared - this.earlierNotCompared >= lost.filter((id) => !copies.includes(id)).length;
    const known = isInterrupted && isInDoubt && this.isReported ? 'interruptedComparison' : undefined;
    for (const id of drop === 'replicator' ? lost : []) {
      const count = copies.filter((one) => one === id).length;
      if (count === 0) world.report('messages: lost', `the repair leaves no copy of ${id}`, known);
      if (count > 1) world.report('messages: duplicate', `the repair leaves ${count} copies of ${id}`);
    }
    if (drop === 'replicator') {
      await this.until(() => !this.isReported, 'progress: problem stays', 'a repaired loss is still reported');
      world.count(`audit act:repaired${act.typo ? ' after a typo' : ''}`);
    } else {
      // The judge of losses objects if the repair ends the problem of the deleted messages.
      await this.pass(COMPARED_SECONDS);
      await this.accept();
      world.count(`audit act:accepted what has ${drop === 'expired' ? 'expired' : 'been cleared'}`);
    }
    await this.staysGreen();
  }

  /** A repair sends only the losses that the audit has already found. The operator repairs again if the status shows further ones. */
  private async repairRest(): Promise<void> {
    await this.pass(COMPARED_SECONDS);
    if (this.isReported) await this.command('verify', '--repair');
  }

  /** Returns the ids of the lost entries. `isTraceless` is true once the brokers show nothing of them. */
  private async lose(drop: Drop): Promise<{ lost: string[]; isTraceless: () => boolean }> {
    const { world, act } = this;
    const { topic } = this.direction;
    const source = world.broker('a');
    const earlier = historyOf(source, topic).length;
    const earlierEnds = partitionsOf(source, topic).map(({ ledgers }) => ledgers.last);
    const sendSome = () => world.application(topic).send({}, 1, source);
    world.stall('a', 'b', (LAG_SECONDS + 2) * 1_000);
    await this.pass(LAG_SECONDS, sendSome);
    trimTopic(source, topic);
    if (act.keepsLast) sendSome();
    await this.pass(1);
    dropBacklog(world, drop, source, topic, 'b');
    for (const partition of partitionsOf(source, topic)) partition.trim();
    const lost = historyOf(source, topic)
      .slice(earlier)
      .filter((entry) => entry.origin === undefined && !entry.isMarker);
    this.lastLostAtMs = Math.max(...lost.map(({ publishedAtMs }) => publishedAtMs));
    const written = partitionsOf(source, topic)
      .map(({ ledgers }) => ({ ledgers, end: ledgers.last, isEmptied: ledgers.entries.length === 0 }))
      .filter(({ end }, index) => end !== earlierEnds[index]);
    // A dropped marker in the open ledger is a trace too, and so is the end of an emptied partition until it stores again.
    const isTraceless = () =>
      written.every(({ ledgers, end, isEmptied }) => isEmptied && ledgers.last > end) &&
      lost.every((entry) => world.tracelessDrops.explains(this.direction, entry));
    return { lost: lost.map(idOf), isTraceless };
  }

  /** Meanwhile, the clusters delete all that nothing keeps. */
  private async mistype(): Promise<void> {
    const { world, act } = this;
    if (act.typo === undefined) return;
    world.disturb(undefined, act.typo.seconds * 1_000);
    mistypeFile(world, act.typo, act.typo.seconds * 1_000);
    await this.pass(act.typo.seconds - 1);
    if (act.drop !== undefined && act.typo.seconds >= COMPARED_SECONDS && !this.isReported)
      world.report('truth: green', 'the status shows no loss while the file has a typo');
    if (act.drop === 'replicator' || act.drop === undefined) this.trim();
    await this.pass(Math.ceil((world.calmAtMs - world.loop.nowMs) / 1_000) + 1);
  }

  private async accept(): Promise<void> {
    this.world.losses.onAccepted(this.direction.topic);
    await this.command('accept-loss');
    await this.until(() => !this.isReported, 'progress: problem stays', 'an accepted loss is still reported');
  }

  /** The topic has traffic, and both clusters delete their ledgers as soon as they may. */
  private async staysGreen(): Promise<void> {
    const { world } = this;
    await this.pass(COMPARED_SECONDS, (second) => {
      if (second % 10 === 0) world.application(this.direction.topic).send();
      if (second % 10 === 5) this.trim();
      if (this.isReported) world.report('truth: false alarm', `nothing is lost now: ${this.problems[0]?.cause}`);
      const kept = this.statuses.flatMap(({ problems }) => problems).find(({ code }) => code === 'auditNotSelected');
      if (kept !== undefined) world.report('truth: false alarm', `the file has the audit: ${kept.cause}`);
    });
  }

  private trim(): void {
    for (const broker of this.world.brokers) trimTopic(broker, this.direction.topic);
  }

  private storedAmong(ids: readonly string[]): string[] {
    const stored = messagesOn(this.world.broker('a'), this.direction.topic, '');
    return ids.filter((id) => stored.some((one) => one.id === id));
  }

  private async command(name: string, ...flags: string[]): Promise<void> {
    const { world } = this;
    if (world.violations.size > 0) return;
    new ObedientOperator(world, () => true).run(world.product, [name, this.direction.topic, ...flags, '--yes']);
    while (world.operator.running > 0 && world.violations.size === 0) await this.pass(1);
  }

  private async until(
    isDone: () => boolean,
    rule: Rule,
    text: string,
    known?: () => KnownFault | undefined,
  ): Promise<void> {
    for (let second = 0; second < NOTICE_SECONDS && !isDone(); second++) await this.pass(1);
    if (!isDone() && this.world.violations.size === 0) this.world.report(rule, text, known?.());
  }

  /** Calls `each` before each second. */
  private async pass(seconds: number, each?: (second: number) => void): Promise<void> {
    const { world } = this;
    for (let second = 0; second < seconds && world.violations.size === 0; second++) {
      each?.(second);
      this.statuses = await this.tick();
      world.copies.noteKept(this.statuses);
      world.losses.judgeStatus(this.statuses);
    }
  }
}
