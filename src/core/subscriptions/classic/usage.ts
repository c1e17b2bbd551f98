/** The broker's counters of a subscription in one partition. They begin at 0 each time that a broker loads the topic. */
export interface Usage {
  /** True if a consumer of an application is connected. */
  readonly hasConsumers: boolean;
  /** True if the last consumers had the type Shared. */
  readonly isShared: boolean;
  /** The messages that consumers have got, with redeliveries. */
  readonly delivered: number;
  /** The part of `delivered` that went to consumers which have left since. */
  readonly departed: number;
  /** The entries that a time to live has acknowledged. */
  readonly expired: number;
  /** When a consumer that is still connected has last acknowledged; 0 if none has. */
  readonly acknowledgedAtMs: number;
  /** When an acknowledgement or an expiry has last moved the mark-delete position. A skip or a cleared backlog leaves it. */
  readonly advancedAtMs: number;
  /** The entries of the backlog. */
  readonly backlog: number;
  /** The messages that the partition has stored. */
  readonly published: number;
}

export const UNUSED: Usage = {
  hasConsumers: false,
  isShared: false,
  delivered: 0,
  departed: 0,
  expired: 0,
  acknowledgedAtMs: 0,
  advancedAtMs: 0,
  backlog: 0,
  published: 0,
};
