/** The segments of one layout, for a consumer that looks at all their records again and again. It parses only changed records. */
import type { Key, SegmentRecord } from './format.js';
import { parentsFirst } from './layouts.js';
import type { RecordValues } from './records.js';
import type { TopicState, TopicStore } from './topic-store.js';

interface Row {
  readonly segmentId: number;
  readonly parentIds: readonly number[];
  readonly key: Key<SegmentRecord>;
  text?: string | undefined;
  record?: SegmentRecord | undefined;
}

export class SegmentTable {
  readonly keys: readonly string[];
  private readonly rows: readonly Row[];

  constructor(
    { keys }: TopicStore,
    readonly state: TopicState,
  ) {
    this.rows = parentsFirst(state.layout).map(({ segmentId, parentIds }) => {
      return { segmentId, parentIds, key: keys.segment(segmentId) };
    });
    this.keys = this.rows.map(({ key }) => key);
  }

  /** Returns the segments with their records in `values`, parents first. */
  in(values: RecordValues): readonly Readonly<Row>[] {
    for (const row of this.rows) {
      const text = values.text(row.key);
      if (text === row.text) continue;
      row.record = values.get(row.key);
      row.text = text;
    }
    return this.rows;
  }
}
