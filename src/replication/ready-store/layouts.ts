/** The layouts of a ready store, as values and as the texts that it stores. */
import { createLayout, type Layout, parseLayout, type TopicFacts } from '../index.js';
import type { TopicHead } from './database.js';

/** The parsed layouts are forgotten when their texts have so many characters. */
const MAX_CHARACTERS = 16 * 2 ** 20;

export class ParsedLayouts {
  /** The key of a topic without a stored layout is its generation. */
  readonly #known = new Map<string | number, Layout>();
  #characters = 0;

  constructor(readonly canSplit: boolean) {}

  /**
   * A topic that can split needs a layout before it has stored one. That layout is the one that the replication assumes for a topic without
   * a layout, so a running store can get a codec.
   */
  factsOf({ exists, generation, layout, life }: TopicHead): TopicFacts {
    const hasLayout = exists && (layout !== null || this.canSplit);
    return { exists, generation, life, layout: hasLayout ? this.parse(layout ?? generation) : undefined };
  }

  parse(key: string | number): Layout {
    const known = this.#known.get(key);
    if (known !== undefined) return known;
    if (this.#characters > MAX_CHARACTERS) {
      this.#known.clear();
      this.#characters = 0;
    }
    const layout = typeof key === 'string' ? parseLayout(JSON.parse(key)) : createLayout({ buckets: 1, nowMs: key });
    this.#known.set(key, layout);
    this.#characters += String(key).length;
    return layout;
  }
}

/** The segment that takes each batch as it is, or null if batches must be divided. */
export function soleSegmentOf(layout: Layout | undefined): number | null {
  if (layout === undefined) return 0;
  const [first, second] = layout.active;
  return second === undefined && first?.entryBucketSplits.length === 0 ? first.segmentId : null;
}
