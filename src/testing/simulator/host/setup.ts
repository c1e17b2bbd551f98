import { IsthmusError, show } from '../../../modules/errors.js';
import type { CopyStore, CursorStore, EntrySource, LayoutHost } from '../../../supervisor/ports/index.js';
import type { BackUpSetup, StepSetup, SuiteSetup } from '../../index.js';

/** One cluster of `testHost`: a new topic without entries. */
export interface HostSetup extends SuiteSetup, StepSetup, BackUpSetup {
  /**
   * Opens the topic, at the start and after each crash. Take nothing over from the memory of the earlier one. If you can, also drop
   * the writes that were not flushed, as a power failure does.
   */
  open(): Promise<OpenHost>;
}

/** An open topic of `testHost`: its ports, a producer and a consumer. */
export interface OpenHost {
  source(to: string): EntrySource;
  cursors(to: string): CursorStore;
  /** A host with fixed partitions has none. */
  layoutHost?(isLeader: () => boolean): LayoutHost;
  readonly copies: CopyStore;
  /** Stores the entry of a producer, whose layout may be outdated. Returns `sealed` if the segment is sealed or does not exist. */
  append(segmentId: number, entry: Uint8Array): Promise<'stored' | 'sealed'>;
  /** Returns the next entries that one subscription gets, in the order of delivery, and acknowledges them. None if it has all. */
  consume(): Promise<readonly Uint8Array[]>;
  /** Runs your retention, which deletes the entries that it takes for acknowledged. */
  trim?(): unknown;
  /** Releases files, connections and locks, at a crash and at the end. It must not flush. */
  close?(): unknown;
}

export type HostFactory = (cluster: string, segments: number) => Promise<HostSetup> | HostSetup;

export function checkedSetup(setup: HostSetup): HostSetup {
  if (typeof setup?.open === 'function') return setup;
  throw new IsthmusError('invalidArgument', `the setup has returned ${show(setup)}: must have a method \`open\``);
}
