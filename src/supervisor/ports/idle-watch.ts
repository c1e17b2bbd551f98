/** The ports with which topics sleep, and with which processes divide them. */
import type { Layout } from '../../modules/layout/index.js';

/**
 * Watches a topic without opening it. A process holds many thousands of watches, so one must need little memory, and no timer.
 * Rejects if the cluster does not answer. Returns undefined if the topic cannot be watched; it then stays awake.
 */
export type WatchIdle = (
  topic: string,
  context: {
    /** The clusters to which this process replicates the topic. */
    readonly destinations: readonly { readonly name: string }[];
    /**
     * Call this with `work` after a new entry, a new layout or a command. Call it with `doubt` if the watch may have missed
     * something, for example after a lost connection. The supervisor then closes the watch.
     */
    readonly onChange: (reason: 'work' | 'doubt') => void;
  },
) => Promise<
  | {
      /** The layout from which on changes are reported. */
      readonly layout: Pick<Layout, 'active'>;
      /** True if entries probably wait for a destination. The topic then starts before the others. */
      readonly hasBacklog?: boolean;
      readonly watch: {
        /**
         * Asks the cluster whether the segments still end where they did when the watch began, and whether the subscriptions of the
         * destinations still exist. Called about every minute. After false or a rejection, the topic wakes for a check.
         */
        isUnchanged(): Promise<boolean>;
        /** `wasIdle` is true if all entries from before the watch were replicated. */
        close(wasIdle: boolean): void;
      };
    }
  | undefined
>;

export type IdleWatch = NonNullable<Awaited<ReturnType<WatchIdle>>>['watch'];

/** The notice that a process publishes to the others. */
export interface ProcessNotice {
  /** Processes with the same key select the same topics, and divide them. Absent if the process holds all that it selects. */
  readonly key?: string | undefined;
  readonly nearCluster?: string | undefined;
  /** The topics that all processes should run. */
  readonly calls: readonly string[];
}

/** Publishes the notice of this process, and returns those of the live ones; undefined while they are unknown. Must not wait. */
export type MeetProcesses = (
  own: ProcessNotice,
) => { readonly process: string; readonly others: ReadonlyMap<string, ProcessNotice> } | undefined;
