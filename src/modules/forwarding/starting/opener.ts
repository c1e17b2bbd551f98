/**
 * Asks the segments what they have of a source, and opens the windows that are missing. A question writes nothing, so a start that
 * is refused can be corrected.
 */

import type { LogRead } from '../contract/log.js';
import { checkPosition, earlier, later, type SpanAnswer } from '../contract/span.js';
import { neighbourOf, openerOf, type Route, routeOf } from '../placing/route.js';
import { type Target, targetsOf } from '../placing/targets.js';
import type { Run } from '../running/run.js';
import { answerOf, type Changes, reportFailure, type Shared } from '../running/shared.js';
import type { Source } from '../running/source.js';
import type { Reader } from '../sending/reader.js';
import { openingOf } from './opening.js';
import type { Stop } from './stops.js';

export interface Opened<Item, Whole extends Iterable<Item>> {
  readonly type: 'opened';
  readonly route: Route;
  readonly positions: readonly bigint[];
  /** True if the route has the old number of partitions. It serves only until they all have the highest of the positions. */
  readonly isLevelling?: boolean;
  /** The read after the lowest position, if it is already made. */
  readonly read?: LogRead<Item, Whole> | undefined;
}

/** With undefined, the caller asks again at once, and with `failed` after a pause. */
type Attempt<Item, Whole extends Iterable<Item>> =
  | Opened<Item, Whole>
  | Stop
  | { readonly type: 'waiting' }
  | { readonly type: 'failed' }
  | undefined;

export class Opener<Item, Whole extends Iterable<Item>> {
  /** Where this run has opened windows. A restore to a time before that must not move the start. */
  #openedAt: bigint | undefined;
  #wasKnown = false;
  /** True once a record of the source may be in another partition than that of its number. It is never reset. */
  #isByKey = false;
  /** True if this run has begun the source in all partitions. A window that is missing later was lost, and shows no verbatim past. */
  #hasBegunByKey = false;
  /** The stop that the last attempt has found. */
  #doubt: string | undefined;

  constructor(
    private readonly run: Run,
    private readonly source: Source<Item, Whole>,
    private readonly shared: Shared<Item, Whole>,
    private readonly reader: Reader<Item, Whole>,
    private readonly changes: Changes,
  ) {}

  placeByKey(): void {
    this.#isByKey = true;
  }

  async attempt(cursor: bigint): Promise<Attempt<Item, Whole>> {
    const { layout, topic } = this.shared;
    const { origin, isNew, log } = this.source;
    const { targets } = layout;
    if (targets === undefined) {
      layout.refresh();
      return this.changes.until(() => layout.targets !== undefined).then(() => undefined);
    }
    const route = routeOf(origin, targets, this.#isByKey);
    const neighbour = neighbourOf(route);
    const answers = await this.#ask(route, route.segments.concat(neighbour ?? []), 'isQuestion', cursor);
    if (answers === undefined) return undefined;
    // A source that was ever placed by key has a window in each partition, and its old records do not follow its present number.
    if (neighbour !== undefined && (answers.pop() !== 'unknownSource' || answers.some(hasOtherCount))) {
      this.placeByKey();
      return undefined;
    }

    const opening = openingOf(this.#hasBegunByKey ? { source: origin.source } : origin, route, answers);
    const mayOpen = isNew && (!this.#wasKnown || (topic !== undefined && log.saveCursor === undefined));
    const start = this.#openedAt ?? this.source.start;
    switch (opening.type) {
      case 'known':
        return this.#known(route, opening.positions);
      case 'waiting':
        return opening;
      case 'uneven': {
        const { positions } = opening;
        const old = routeOf(origin, targetsOf({ partitions: positions.length }), true);
        return { type: 'opened', route: old, positions, isLevelling: true };
      }
      case 'repartitioned': {
        const { segmentId, lowest: startAfter } = opening;
        if (mayOpen && start === startAfter) return this.#open(route, start);
        return this.#ifRepeated({ type: 'unknownSource', segmentId, cause: 'repartitioned', startAfter }, startAfter);
      }
      case 'unknown': {
        if (!mayOpen) return { type: 'unknownSource', segmentId: opening.segmentId };
        this.#hasBegunByKey ||= neighbour === undefined;
        if (this.#openedAt !== undefined || log.firstPosition === undefined) return this.#open(route, start);
        const first = await this.run.insist('firstPosition', () => log.firstPosition?.());
        const before = checkPosition('firstPosition', first, 0) - 1n;
        return this.#open(route, later(start, earlier(before, opening.lowest ?? before)));
      }
    }
  }

  /** Opens the missing windows, after the log has shown that it has this position and the records after it. */
  async #open(route: Route, start: bigint): Promise<Attempt<Item, Whole>> {
    const { reader } = this;
    if (start > ((await reader.lastPosition()) ?? start)) return { type: 'ahead', has: start };
    reader.ask();
    await this.changes.until(() => reader.mayRead);
    const read = await reader.read(start);
    if (read === 'trimmed') return this.#ifRepeated({ type: 'trimmed', after: start }, start);
    if (read?.wentBack) return { type: 'ahead', has: start };
    this.#openedAt = start;
    const answers = await this.#ask(route, route.segments, 'isFirst', start);
    const opening = answers && openingOf(this.source.origin, route, answers);
    if (opening?.type === 'unknown') return { type: 'unknownSource', segmentId: opening.segmentId };
    if (opening?.type !== 'known') return { type: 'failed' };
    const opened = this.#known(route, opening.positions);
    return opening.positions.reduce(earlier) === start ? { ...opened, read } : opened;
  }

  #known(route: Route, positions: readonly bigint[]): Opened<Item, Whole> {
    this.#wasKnown = true;
    this.#doubt = undefined;
    return { type: 'opened', route, positions };
  }

  /** The segments answer at different times, while another process may be opening them. So a stop counts only if it is found twice. */
  #ifRepeated(stop: Stop, position: bigint): Stop | undefined {
    const before = this.#doubt;
    this.#doubt = `${stop.type} ${position}`;
    return this.#doubt === before ? stop : undefined;
  }

  /** Repeats an empty offer until each segment has answered. Returns undefined if the layout changes before. */
  async #ask(
    route: Route,
    segments: readonly Target[],
    kind: 'isQuestion' | 'isFirst',
    at: bigint,
  ): Promise<SpanAnswer[] | undefined> {
    const { run, shared, changes } = this;
    const answers: (SpanAnswer | undefined)[] = segments.map(() => undefined);
    for (let failures = 1; shared.layout.targets === route.targets; failures++) {
      const askOne = async (target: Target, i: number) => {
        if (answers[i] !== undefined) return;
        const offer = openerOf<Item, Whole>(route, target, kind, at, this.source.parents);
        const outcome = await shared.store(offer, 0, run);
        answers[i] = answerOf(outcome);
        if (answers[i] === undefined) reportFailure(run, offer, outcome, failures);
      };
      await Promise.all(segments.map(askOne));
      if (answers.every((answer) => answer !== undefined)) return answers;
      shared.layout.refresh();
      // The first read of a shard must not use up the budget of the others during an outage.
      if (shared.topic !== undefined && kind === 'isFirst') break;
      await Promise.race([run.backOff(failures), changes.until(() => shared.layout.targets !== route.targets)]);
    }
    return undefined;
  }
}

const hasOtherCount = (answer: SpanAnswer) => answer !== 'unknownSource' && answer.lacks === 'partitions';
