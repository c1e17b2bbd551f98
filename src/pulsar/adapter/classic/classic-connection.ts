/** What this folder uses of the connection to a cluster, which in turn offers the ports of this folder. */

import type { Segment } from '../../../modules/layout/index.js';
import type { ReadPace } from '../../../supervisor/core/comparison/index.js';
import type { AuditedTopic } from '../../../supervisor/ports/index.js';
import type { PulsarAdmin } from '../admin/index.js';
import type { PulsarClient } from '../protocol/index.js';
import type { StateTopic } from '../state/index.js';

export interface ClassicConnection {
  readonly name: string;
  readonly client: PulsarClient;
  readonly admin: PulsarAdmin;
  readonly state: StateTopic;
  readonly stateNamespace: string;
  readonly subscriptionPrefix: string;
}

/** The reads that comparisons of all kinds of topics share. `name` is the prefix of their readers. */
export interface ComparisonReads {
  topic(options: { readonly topic: string; readonly name: string }): AuditedTopic;
  pace(topic: string, partition: Segment, name: string): Promise<ReadPace | undefined>;
}
