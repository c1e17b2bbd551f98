/** The state that the parts of one source share, to start, send and watch it. A single log counts as a shard without parents. */

import type { Changes } from '../../../modules/tasks/index.js';
import type { Reader } from '../flow/reader.js';
import type { Progress } from '../status/progress.js';
import type { Run } from './run.js';
import type { Shared } from './shared.js';
import type { Source } from './source.js';

export interface Shard<Item, Whole extends Iterable<Item>> {
  readonly run: Run;
  readonly source: Source<Item, Whole>;
  readonly shared: Shared<Item, Whole>;
  readonly reader: Reader<Item, Whole>;
  readonly progress: Progress;
  readonly changes: Changes;
}
