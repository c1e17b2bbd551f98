/** The state that the parts of one source share, to start, send and watch it. A single log counts as a shard without parents. */

import type { Changes } from '../../../modules/tasks/index.js';
import type { SourceReader } from '../flow/source-reader.js';
import type { SourceProgress } from '../status/source-progress.js';
import type { ForwardingRun } from './forwarding-run.js';
import type { Shared } from './shared.js';
import type { Source } from './source.js';

export interface Shard<Item, Whole extends Iterable<Item>> {
  readonly run: ForwardingRun;
  readonly source: Source<Item, Whole>;
  readonly shared: Shared<Item, Whole>;
  readonly reader: SourceReader<Item, Whole>;
  readonly progress: SourceProgress;
  readonly changes: Changes;
}
