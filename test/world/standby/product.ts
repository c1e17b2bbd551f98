/** Builds the product's objects for a world whose topics Pulsar replicates. */
import { PulsarConnection, supervisedCluster } from '../../../src/adapters/pulsar/cluster/index.js';
import { createSupervisor, type Supervisor, type SupervisorSettings } from '../../../src/index.js';
import { adminUrlOf, CODECS, type Connections } from '../actors/product.js';
import { ADMIN, tokenOf } from '../broker/access.js';
import { serviceUrlOf } from '../broker/connection.js';
import { BILLING, NAMESPACE } from '../plan/mix.js';
import type { Deselection, Mix } from './plan.js';

/** The role of `verify` and `switch`. It may only consume. */
export const READER = 'reader';

export class Product {
  /** The clusters that the setting `active` of any file has named. */
  readonly named = new Set<string | undefined>();
  /** By process: the setting `active`, if its file is not the first one. */
  private readonly files = new Map<string, string | undefined>();
  /** False once the operator has listed the name. */
  isByPattern: boolean;
  /** The entries that the operator has added to the setting `subscriptions`. */
  readonly added: string[] = [];
  deselection: Deselection | undefined;

  constructor(private readonly mix: Mix) {
    this.isByPattern = mix.isByPattern === true;
    this.named.add(mix.active);
  }

  activeOf(process: string): string | undefined {
    return this.files.has(process) ? this.files.get(process) : this.mix.active;
  }

  /** It takes effect with the next start or reload of the process. */
  editFile(process: string, active: string | undefined): void {
    this.files.set(process, active);
    this.named.add(active);
  }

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
    return createSupervisor({ clusters }, { codecs: CODECS, ...this.settings(process) });
  }

  settings(process = ''): SupervisorSettings {
    const { follows, audit } = this.mix;
    const active = follows ? this.activeOf(process) : undefined;
    // A file without any classic topic would need brokers with scalable topics.
    if (this.deselection === 'removed') return { topics: {}, classicTopics: { [`${NAMESPACE}/other`]: {} } };
    const selected = follows ? [this.isByPattern ? `${BILLING}*` : BILLING, ...this.added] : [];
    const left = { excluded: [`${BILLING}*`, `!${BILLING}`], emptied: [] };
    return {
      topics: {},
      classicTopics: {
        [`${NAMESPACE}/*`]: {
          subscriptions: this.deselection ? left[this.deselection] : selected,
          audit,
          ...(active && { active }),
        },
      },
      defaults: { auditIntervalSeconds: 30 },
    };
  }
}
