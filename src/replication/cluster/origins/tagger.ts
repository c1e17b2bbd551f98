/** Gives the new copies of one segment their tags, and follows them in its stock. It is pure. */
import {
  type Frontier,
  formatShortPosition,
  joinSteps,
  type OriginPlace,
  reaches,
  type Step,
} from '../../../modules/dedup-keys/internal.js';
import { isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import type { PositionSpan } from '../wire/index.js';
import { formatTag, headOf, NO_TAG } from './tag.js';

/** Nearly all entry ids are that small. */
const SMALL_IDS = /* @__PURE__ */ Array.from({ length: 1_000 }, (_, entryId) => entryId.toString(36));

export class Tagger<Data> {
  readonly batches: Data[] = [];
  readonly tags: string[] = [];

  constructor(public stored: Frontier) {}

  addUntagged(data: Data): void {
    this.batches.push(data);
    this.tags.push(NO_TAG);
  }

  /** `unknown` says up to where messages can exist, of which this segment has no tagged copy. */
  add(place: OriginPlace, data: Data, unknown: readonly Step[] = []): void {
    this.batches.push(data);
    this.tags.push(this.#tagOf(place, unknown));
    this.stored = this.stored.with(place);
  }

  /** Adds consecutive copies, which are all beyond the stock. Each copy after the first costs only the text of its position. */
  addRun(
    place: OriginPlace,
    spans: readonly PositionSpan[],
    batches: readonly Data[],
    unknown: readonly Step[] = [],
  ): void {
    const head = headOf(place);
    const { tags } = this;
    let last: SourcePosition | undefined;
    for (const { first, count } of spans) {
      if (last === undefined) tags.push(this.#tagOf(place, unknown));
      else tags.push(`${head}${formatShortPosition(first)},:${formatShortPosition(last, first.ledgerId)}`);
      last = first;
      if (count === 1) continue;
      const ofLedger = `${head}${first.ledgerId.toString(36)}.`;
      const entryId = Number(first.entryId);
      for (let i = 1; i < count; i++) {
        tags.push(ofLedger + (SMALL_IDS[entryId + i] ?? (first.entryId + BigInt(i)).toString(36)));
      }
      last = { ledgerId: first.ledgerId, entryId: first.entryId + BigInt(count - 1) };
    }
    for (const data of batches) this.batches.push(data);
    this.stored = this.stored.with({ ...place, position: last ?? place.position });
  }

  #tagOf(place: OriginPlace, unknown: readonly Step[]): string {
    const { origin, range } = place;
    const after = this.stored.lastSteps(origin, range);
    const hidden = unknown.filter((step) => isAfter(place.position, step.position) && !reaches(after, step));
    if (hidden.length > 0) return formatTag({ ...place, after: joinSteps(after, hidden), follows: 'unknown' });
    const isSameLife = after.every((step) => this.stored.includes({ ...place, ...step }));
    return formatTag({ ...place, after, follows: isSameLife ? 'sameLife' : 'otherLife' });
  }
}
