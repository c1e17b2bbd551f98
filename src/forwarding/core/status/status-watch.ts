/** Keeps the status of a shard true while it sends nothing, even after a stop. Its log can still grow, and a segment can be restored. */

import type { SpanOffer } from '../contract/span.js';
import { openerOf, routeOf } from '../placing/route.js';
import { answerOf, confirmedBy, reportFailure } from '../running/answers.js';
import type { ForwardingRun } from '../running/forwarding-run.js';
import type { SourceCopier } from '../sending/source-copier.js';
import { askLastPosition } from './last-position.js';

export class StatusWatch<Item, Whole extends Iterable<Item>> {
  /** The segments whose answer is outstanding. */
  readonly #asked = new Set<number>();

  /** `run` lasts for as long as the shard is listed. */
  constructor(
    readonly run: ForwardingRun,
    private readonly copier: SourceCopier<Item, Whole>,
  ) {}

  start(): void {
    const { run, copier } = this;
    const { shared, source, progress } = copier.shard;
    run.every(shared.checkEveryMs, () => this.#askSegments());
    run.every(shared.checkEveryMs, async () => {
      if (copier.isStopped) await askLastPosition(run, source.log, progress);
    });
  }

  #askSegments(): void {
    const { copier } = this;
    const { shared, source, progress } = copier.shard;
    const { targets } = shared.layout;
    const { confirmed } = progress;
    if (copier.isSending || confirmed === undefined || targets === undefined) return;
    const route = routeOf(source.origin, targets, copier.memory.isByKey);
    for (const target of route.segments.filter(({ segmentId }) => !this.#asked.has(segmentId)))
      this.run.start(() => this.#ask(openerOf<Item, Whole>(route, target, 'isQuestion', confirmed, [])));
  }

  async #ask(question: SpanOffer<Item, Whole>): Promise<void> {
    const { shared, progress } = this.copier.shard;
    this.#asked.add(question.segmentId);
    const outcome = await shared.store(question, 0, this.run);
    this.#asked.delete(question.segmentId);
    const answer = answerOf(outcome);
    if (answer !== undefined) return progress.takeWindow(confirmedBy(answer));
    reportFailure(this.run, question, outcome, 1);
    shared.layout.refresh();
  }
}
