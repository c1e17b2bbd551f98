/** The parts of a loop that all its segments share. */
import type { Layout } from '../../layout/index.js';
import type { Memory } from './memory.js';
import type { BatchFormat, RebatchBudget, ReplicationDestination, ReplicationSource } from './ports.js';
import type { Run } from './run.js';
import type { Settings } from './settings.js';
import type { SharedCall } from './shared-call.js';

export interface Shared<Data, Message> {
  readonly run: Run;
  readonly source: ReplicationSource<Data>;
  readonly destination: ReplicationDestination<Data>;
  readonly format: BatchFormat<Data, Message>;
  readonly budget: RebatchBudget | undefined;
  readonly settings: Settings;
  readonly layout: SharedCall<Layout>;
  readonly memory: Memory;
  readonly counts: Readonly<Record<'verbatim' | 'part', { copies: number; bytes: number }>>;
  /** True if the layout has the segment of this producer key. */
  isRetained(producer: string): boolean;
}
