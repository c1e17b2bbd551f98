import * as today from '../runtime/index.js';

/** @deprecated Import it from `isthmus`. */
export interface ReplicatorOptions extends today.ReplicatorOptions {
  /** Has no effect. It named the replicator in the report of a `SlowPath`. */
  readonly name?: string;
}

/** @deprecated Import it from `isthmus`. */
export const createReplicator: (ports: today.ReplicatorPorts, options: ReplicatorOptions) => today.Replicator =
  today.createReplicator;
