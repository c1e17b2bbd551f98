/** Builds the product's objects for a world whose topics Pulsar replicates. */
import { PulsarConnection, supervisedCluster } from '../../../src/adapters/pulsar/cluster/index.js';
import { createSupervisor, type Supervisor, type SupervisorSettings } from '../../../src/index.js';
import { adminUrlOf, CODECS, type Connections } from '../actors/product.js';
import { ADMIN, tokenOf } from '../broker/access.js';
import { serviceUrlOf } from '../broker/connection.js';
import { BILLING, NAMESPACE } from '../plan/mix.js';
import type { Mix } from './plan.js';

/** The role of `verify` and `switch`. It may only consume. */
export const READER = 'reader';

export class Product {
  constructor(private readonly mix: Mix) {}

  connect(process: string, role = ADMIN): Connections {
    const { clusters, broker } = this.mix;
    const token = broker.hasTokens && { token: () => tokenOf({ role, expiresAtMs: Number.MAX_SAFE_INTEGER }) };
    const optionsOf = (name: string) => ({
      name,
      process,
      serviceUrls: [serviceUrlOf(name)],
      adminUrls: [adminUrlOf(name)],
    });
    return new Map(clusters.map((name) => [name, new PulsarConnection({ ...optionsOf(name), ...token })]));
  }

  supervisor(process: string, connections = this.connect(process)): Supervisor {
    const clusters = Array.from(connections.values(), (one) => supervisedCluster(one));
    return createSupervisor({ clusters }, { codecs: CODECS, ...this.settings() });
  }

  settings(): SupervisorSettings {
    const { follows, audit, active } = this.mix;
    return {
      topics: {},
      classicTopics: {
        [`${NAMESPACE}/*`]: { subscriptions: follows ? [BILLING] : [], audit, ...(active && { active }) },
      },
      defaults: { auditIntervalSeconds: 30 },
    };
  }
}
