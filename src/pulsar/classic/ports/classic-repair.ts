import type { Segment } from '../../../modules/layout/index.js';
import type { SendResult } from '../../../supervisor/core/replication/index.js';
import type { OpenResult, SchemaTranslator } from '../../../supervisor/ports/index.js';
import type { RepairFacts, ReplicatorQueue, SchemaStanding } from '../decide/index.js';

/** Fills the gaps in one direction of a topic that the brokers replicate themselves. A question rejects if a cluster fails. */
export interface ClassicRepairPorts {
  facts(partition: Segment): Promise<RepairFacts>;
  /** Undefined if the source has no replicator to the destination. */
  replicator(partition: Segment): Promise<ReplicatorQueue | undefined>;
  /** Opens a producer with a `barrier` on the destination. It is `fenced` while another repair has one. */
  open(partition: Segment, onResult: (result: SendResult) => void): Promise<OpenResult>;
  /** Changes nothing. Undefined if the source does not have that version. */
  standing(schemaVersion: Uint8Array): Promise<SchemaStanding | undefined>;
  readonly schemas: SchemaTranslator;
}
