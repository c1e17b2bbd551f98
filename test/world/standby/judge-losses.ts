/** The judge of the audit's status: a loss is never green until it is repaired or accepted, and a healthy topic shows none. */
import type { SupervisorStatus } from '../../../src/index.js';
import type { Entry } from '../broker/disk.js';
import type { Direction } from '../judges/record.js';
import type { Violation } from '../judges/violation.js';
import { idOf } from './disks.js';
import { keyOf } from './judge-copies.js';
import type { World } from './world.js';

type Problem = SupervisorStatus['problems'][number];

/** The problems that say that messages are missing, or were not compared. */
const LOSS_CODES: readonly Problem['code'][] = ['copiesDiffer', 'messagesNotVerified', 'auditGaveWay'];
/** By then, each process has the corrected file, and has ended the work of the wrong one. */
const CORRECTED_MS = 45_000;

/** Those about a direction, and those about its topic on one of its clusters. */
export function lossProblems(statuses: readonly SupervisorStatus[], { topic, from, to }: Direction): Problem[] {
  const isAbout = ({ place }: Problem) =>
    place.topic === topic &&
    (place.cluster ? [from, to].includes(place.cluster) : place.from === from && place.to === to);
  return statuses.flatMap(({ problems }) => problems).filter((one) => LOSS_CODES.includes(one.code) && isAbout(one));
}

/** The audit compares every 30 s. */
const NEXT_COMPARISON_MS = 35_000;

export class LossJudge {
  /** By direction: the audited messages that were lost while the status showed a loss there. */
  private readonly found = new Map<string, Set<Entry>>();
  /** By direction: when the status has last shown a loss. */
  private readonly reportedAtMs = new Map<string, number>();
  /** By direction: the messages whose loss the operator has accepted. */
  private readonly accepted = new Map<string, readonly Entry[]>();
  /** When the operator corrects the last typo. */
  typoEndsAtMs = Number.NEGATIVE_INFINITY;
  /** By setback: when all was first calm after it. The audit has begun again by then. */
  private readonly recoveredAtMs = new Map<object, number>();

  constructor(private readonly world: World) {}

  /** True while a wrong file may end an audit that has no finding. */
  get mayEndAudits(): boolean {
    return this.world.loop.nowMs < this.typoEndsAtMs + CORRECTED_MS;
  }

  onTypo(ms: number): void {
    this.typoEndsAtMs = this.world.loop.nowMs + ms;
    if (this.world.copies.directions().some((one) => this.foundIn(one).length > 0))
      this.world.count('typo:during a finding');
  }

  /** Call this before `accept-loss`. */
  onAccepted(topic: string): void {
    const { copies } = this.world;
    for (const direction of copies.directions())
      if (direction.topic === topic) this.accepted.set(keyOf(direction), copies.lostIn(direction));
  }

  judgeStatus(statuses: readonly SupervisorStatus[]): void {
    const { world } = this;
    world.tracelessDrops.noteComparisons(statuses);
    for (const setback of world.loop.nowMs < world.calmAtMs ? [] : world.setbacks)
      if (!this.recoveredAtMs.has(setback)) this.recoveredAtMs.set(setback, world.loop.nowMs);
    for (const direction of world.mix.audit ? world.copies.directions() : []) {
      const problem = lossProblems(statuses, direction).find(({ place }) => place.from !== undefined);
      if (problem === undefined) this.judgeGreen(statuses, direction);
      else this.judgeProblem(problem, direction);
    }
  }

  /** When all is calm, the status shows each loss under the audit, also if the source has deleted the messages. */
  *unsettled(statuses: readonly SupervisorStatus[]): Iterable<Violation> {
    const { copies, mix, tracelessDrops } = this.world;
    for (const direction of mix.audit ? copies.directions() : []) {
      if (lossProblems(statuses, direction).length > 0) continue;
      const lost = this.open(direction, copies.lostUnderAudit(direction));
      const [seen] = [
        ...lost.filter((entry) => !tracelessDrops.explains(direction, entry)),
        ...this.foundIn(direction),
      ];
      const first = seen ?? lost[0];
      if (first === undefined) continue;
      const text = `${keyOf(direction)} has lost ${idOf(first)}, and the status shows no loss`;
      yield { rule: 'truth: silent loss', text, known: seen === undefined ? 'tracelessDrop' : undefined };
    }
  }

  private judgeProblem({ code, cause }: Problem, direction: Direction): void {
    const { world } = this;
    const key = keyOf(direction);
    if (code !== 'copiesDiffer' && world.copies.isUnharmed(direction))
      world.report('truth: false alarm', `${key} is healthy, and its status says: ${cause}`);
    this.reportedAtMs.set(key, world.loop.nowMs);
    if (!this.found.has(key) || this.foundIn(direction).length === 0)
      this.found.set(key, new Set(world.copies.lostUnderAudit(direction)));
  }

  private judgeGreen(statuses: readonly SupervisorStatus[], direction: Direction): void {
    const { world } = this;
    const key = keyOf(direction);
    const { nowMs } = world.loop;
    if (lossProblems(statuses, direction).length > 0) return;
    const lacking = this.foundIn(direction);
    const [first] = lacking;
    if (first === undefined || nowMs < world.calmAtMs || this.mayEndAudits) return;
    // A repair ends the problem of what the audit has compared. Its next comparison finds the rest of a loss.
    const isPartlyRepaired = lacking.length < (this.found.get(key)?.size ?? 0);
    if (isPartlyRepaired && nowMs - (this.reportedAtMs.get(key) ?? 0) <= NEXT_COMPARISON_MS) return;
    world.report('truth: green', `${key} still lacks ${idOf(first)}, and its problem has ended`);
  }

  /** The found messages that have neither arrived since, nor were given up. */
  private foundIn(direction: Direction): Entry[] {
    const found = this.found.get(keyOf(direction));
    if (!found?.size) return [];
    return this.open(direction, this.world.copies.lostIn(direction)).filter((entry) => found.has(entry));
  }

  /** A setback takes the subscriptions or the record of the audit, and the audit refuses copies without positions. */
  private open(direction: Direction, lost: readonly Entry[]): readonly Entry[] {
    const { world } = this;
    const { from, to } = direction;
    if (world.lacksPositions(from)) return [];
    const setbacks = world.setbacks.filter(({ cluster }) => cluster === from || cluster === to);
    const sinceMs = Math.max(0, ...setbacks.map((one) => this.recoveredAtMs.get(one) ?? Number.POSITIVE_INFINITY));
    const accepted = new Set(this.accepted.get(keyOf(direction)));
    return lost.filter((entry) => entry.publishedAtMs > sinceMs && !accepted.has(entry));
  }
}
