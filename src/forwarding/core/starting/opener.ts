/**
 * Gathers the facts for `decideStart`, and opens the windows that are missing. A question writes nothing, so a start that is refused
 * can be corrected.
 */

import { show } from '../../../modules/errors.js';
import type { Origin } from '../contract/batch.js';
import { later, type SpanAnswer, type SpanOffer } from '../contract/span.js';
import { neighbourOf, offerOf, openerOf, type Route, routeOf } from '../placing/route.js';
import { type Target, targetsOf } from '../placing/targets.js';
import {
  answerOf,
  confirmedBy,
  hasOtherCount,
  hasWindow,
  lacksParents,
  positionsOf,
  reportFailure,
} from '../running/answers.js';
import { TICK_MS } from '../running/forwarding-run.js';
import type { Shard } from '../running/shard.js';
import { findAhead } from './ahead.js';
import {
  type DeletedParent,
  decideStart,
  type StartDecision,
  type StartFacts,
  type StartMemory,
  type StartStep,
} from './start.js';

/** The segments to which a shard can send, and what each of them has. */
export interface Opened {
  readonly type: 'opened';
  readonly route: Route;
  readonly positions: readonly bigint[];
  /** True if the route has the old number of partitions. It serves only until they all have the highest of the positions. */
  readonly isLevelling: boolean;
}

type Attempt = Opened | Extract<StartStep, { readonly type: 'wait' | 'askAgain' | 'stop' }>;

const ASK_AGAIN = { type: 'askAgain' } as const;

export class Opener<Item, Whole extends Iterable<Item>> {
  #memory: StartMemory;

  constructor(
    private readonly shard: Shard<Item, Whole>,
    memory: StartMemory,
    /** Is called when no parent keeps the windows from opening. */
    private readonly onOpening: () => void,
  ) {
    this.#memory = memory;
  }

  get memory(): StartMemory {
    return this.#memory;
  }

  /** Takes the news that a record's key belongs to another partition than that of the shard's number. */
  placeByKey(): void {
    this.#memory = { ...this.#memory, isByKey: true };
  }

  /** Takes the news that the read after this position has said `trimmed`. */
  suspectTrim(after: bigint): void {
    this.#memory = { ...this.#memory, doubt: { type: 'trimmed', after } };
  }

  async attempt(): Promise<Attempt> {
    const { shared, source, changes } = this.shard;
    const { layout } = shared;
    if (layout.targets === undefined) {
      layout.refresh();
      await changes.until(() => layout.targets !== undefined);
      return ASK_AGAIN;
    }
    const facts = await this.#gatherFacts(routeOf(source.origin, layout.targets, this.#memory.isByKey));
    return facts === undefined ? ASK_AGAIN : this.#decide(facts);
  }

  async #decide(facts: StartFacts): Promise<Attempt> {
    const decision = decideStart(this.#memory, facts);
    const { step } = decision;
    if (step.type === 'open') return this.#open(facts, decision, step.after);
    this.#accept(decision);
    if (step.type === 'revert' || step.type === 'pass') return this.#repair(facts, step);
    if (step.type !== 'copy' && step.type !== 'level') return step;

    const { positions } = step;
    const isLevelling = step.type === 'level';
    const route = isLevelling ? routeOf(facts.origin, targetsOf({ partitions: positions.length }), true) : facts.route;
    const stop = await findAhead(this.shard, positions.reduce(later));
    return stop === undefined ? { type: 'opened', route, positions, isLevelling } : { type: 'stop', stop };
  }

  async #repair(
    { origin, route, answers }: StartFacts,
    step: StartStep & { type: 'revert' | 'pass' },
  ): Promise<Attempt> {
    if (step.type === 'revert') {
      const old = routeOf(origin, targetsOf({ partitions: step.partitions }), true);
      await this.#offerAll(route, this.#openers(old, step.after, [], true));
    } else {
      const added = route.segments.filter((_, i) => hasWindow(answers[i] as SpanAnswer));
      const spans = added.map((target) => offerOf<Item, Whole>(route, target, { ...step, records: [] }));
      await this.#offerAll(route, spans);
    }
    await this.shard.run.sleep(TICK_MS);
    return ASK_AGAIN;
  }

  #accept({ memory, skipped }: StartDecision): void {
    this.#memory = memory;
    if (skipped === undefined) return;
    const problem = `it starts after ${skipped.upTo} instead of ${skipped.after}, because the log has no earlier record`;
    this.shard.run.report('skipped', problem, skipped);
  }

  /** Returns undefined if the layout changes meanwhile. */
  async #gatherFacts(route: Route): Promise<StartFacts | undefined> {
    const { source, reader, progress } = this.shard;
    const parents = source.parents.filter(({ isDeleted }) => !isDeleted);
    const answers = await this.#ask(route, parents, route.segments.concat(neighbourOf(route) ?? []));
    if (answers === undefined) return undefined;
    const [neighbour] = answers.splice(route.segments.length);
    progress.takeWindows(answers.map(confirmedBy));
    const facts = {
      origin: source.origin,
      savesCursors: source.log.saveCursor !== undefined,
      route,
      answers,
      neighbour,
    };
    if (answers.every(hasWindow)) return facts;

    const [oldest] = route.targets.segments;
    if (neighbour === 'unknownSource' && oldest !== undefined && route.segments[0]?.segmentId !== oldest.segmentId) {
      // The shard's own partition and its neighbour may both have been added since it was placed by key.
      const ofOldest = await this.#ask(route, [], [oldest]);
      if (ofOldest === undefined) return undefined;
      facts.neighbour = ofOldest[0];
    }
    const deletedParents = await this.#findDeletedParents(route);
    if (deletedParents === undefined) return undefined;
    const firstPosition = this.#memory.start?.mayRise ? await reader.firstPosition() : undefined;
    return { ...facts, deletedParents, firstPosition };
  }

  /** Uses only questions that the stores of earlier releases answer too. Returns undefined if the layout changes meanwhile. */
  async #findDeletedParents(route: Route): Promise<DeletedParent[] | undefined> {
    const found: DeletedParent[] = [];
    for (const parent of this.shard.source.parents.filter(({ isDeleted }) => isDeleted)) {
      const ofChild = await this.#ask(route, [parent]);
      if (ofChild === undefined) return undefined;
      if (!ofChild.some(lacksParents)) continue;
      const ofParent = await this.#ask(routeOf(parent, route.targets), []);
      if (ofParent === undefined) return undefined;
      found.push({ source: parent.source, hasWindow: positionsOf(ofParent).length > 0 });
    }
    return found;
  }

  /** Opens the missing windows, after the log has shown that it has this position and the records after it. */
  async #open(facts: StartFacts, decision: StartDecision, after: bigint): Promise<Attempt> {
    const { run, source } = this.shard;
    this.onOpening();
    const refusal = await this.#tryRead(after);
    if (refusal !== undefined) return refusal;
    this.#accept(decision);
    const { route, deletedParents = [] } = facts;
    for (const { source: parent } of deletedParents)
      run.report('skipped', `it starts without the parent ${show(parent)}, which the source has deleted`, { parent });

    const parents = source.parents.filter(
      (parent) => !deletedParents.some((deleted) => deleted.source === parent.source),
    );
    // A later window is replaced only if the decision has seen it, and its number of partitions is the outdated one.
    const replacesLater = positionsOf(facts.answers.filter(hasOtherCount)).some((position) => position > after);
    if (replacesLater && !(await this.#confirmLayout(route))) return ASK_AGAIN;
    const hasPartitions = route.targets.partitions !== undefined;
    const offers = this.#openers(route, after, parents, hasPartitions && !replacesLater);
    const answers = await this.#offerAll(route, offers);
    // If partitions were added before these windows opened, another process may already copy with the new number.
    if (hasPartitions && !(await this.#confirmLayout(route))) return ASK_AGAIN;
    if (answers?.every(hasWindow)) return this.#decide({ ...facts, answers });
    // Only a store that drops `isFirst` still does not know the source.
    const unknown = offers.find((_, i) => answers?.[i] === 'unknownSource');
    if (unknown !== undefined) return { type: 'stop', stop: { type: 'unknownSource', segmentId: unknown.segmentId } };
    await run.sleep(TICK_MS);
    return ASK_AGAIN;
  }

  /** If `layout` is slow, the shard gives up an oversized first read, whose memory other shards may need. */
  async #confirmLayout({ targets }: Route): Promise<boolean> {
    const { run, shared, reader } = this.shard;
    const isCurrent = shared.layout.confirm(targets);
    const isSlow = await Promise.race([isCurrent.then(() => false), run.sleep(TICK_MS).then(() => true)]);
    if (isSlow && reader.exceedsMaxBytes) reader.release();
    return isCurrent;
  }

  #openers(
    route: Route,
    after: bigint,
    parents: readonly Origin[],
    keepsLaterWindow: boolean,
  ): SpanOffer<Item, Whole>[] {
    return route.segments.map((target) => ({
      ...openerOf<Item, Whole>(route, target, 'isFirst', after, parents),
      ...(keepsLaterWindow && { keepsLaterWindow }),
    }));
  }

  /** Returns undefined if the log can be read after this position. The reader then keeps that read for the sender. */
  async #tryRead(after: bigint): Promise<Attempt | undefined> {
    const stop = await findAhead(this.shard, after);
    if (stop !== undefined) return { type: 'stop', stop };
    const read = await this.shard.reader.peek(after);
    if (read !== 'trimmed') return read?.wentBack ? { type: 'stop', stop: { type: 'ahead', has: after } } : undefined;
    this.suspectTrim(after);
    return ASK_AGAIN;
  }

  #ask(
    route: Route,
    parents: readonly Origin[],
    segments: readonly Target[] = route.segments,
  ): Promise<SpanAnswer[] | undefined> {
    const at = this.shard.progress.cursor ?? this.shard.source.start;
    return this.#offerAll(
      route,
      segments.map((target) => openerOf<Item, Whole>(route, target, 'isQuestion', at, parents)),
    );
  }

  /** Retries each offer until it has an answer. Returns undefined if the layout changes before. */
  async #offerAll(route: Route, offers: readonly SpanOffer<Item, Whole>[]): Promise<SpanAnswer[] | undefined> {
    const { run, shared, changes, reader } = this.shard;
    const hasChanged = (): boolean => shared.layout.targets !== route.targets;
    const answers: (SpanAnswer | undefined)[] = offers.map(() => undefined);
    for (let attempts = 1; !hasChanged(); attempts++) {
      const offerOne = async (offer: SpanOffer<Item, Whole>, i: number): Promise<void> => {
        if (answers[i] !== undefined) return;
        const outcome = await shared.store(offer, 0, run);
        answers[i] = answerOf(outcome);
        if (answers[i] === undefined) reportFailure(run, offer, outcome, attempts);
      };
      await Promise.all(offers.map(offerOne));
      if (answers.every((answer) => answer !== undefined)) return answers;
      shared.layout.refresh();
      if (attempts >= shared.rules.attemptsBeforeRereading) reader.release();
      const failed = offers.filter((_, i) => answers[i] === undefined);
      const pauses = failed.map(({ segmentId }) => shared.awaitRetry(segmentId, attempts, run));
      await Promise.race([Promise.all(pauses), changes.until(hasChanged)]);
    }
    return undefined;
  }
}
