/** Builds the product's objects for a world whose topics Pulsar replicates. */

import { createSupervisor, type Supervisor, type SupervisorSettings } from '../../../src/index.js';
import { PulsarConnection, supervisedCluster } from '../../../src/pulsar/adapter/cluster/index.js';
import { type StatusDocument, statusDocument } from '../../../src/pulsar/cli/status/index.js';
import { adminUrlOf, CODECS, type Connections } from '../actors/product.js';
import { ADMIN, tokenOf } from '../broker/access.js';
import { serviceUrlOf } from '../broker/connection.js';
import { BILLING, NAMESPACE } from '../plan/mix.js';
import type { Deselection } from './last-act/plan.js';
import type { Mix } from './plan.js';

/** The role of `verify` and `switch`. It may only consume. */
export const READER = 'reader';

export const STATE_NAMESPACE = 'public/isthmus';

/** The processes and commands that use one configuration. */
export abstract class Installation {
  /** The role of a process, from its next start on. */
  role = ADMIN;

  constructor(
    protected readonly mix: Mix,
    readonly stateNamespace = STATE_NAMESPACE,
  ) {}

  abstract settings(process?: string): SupervisorSettings;

  connect(process: string, role = this.role): Connections {
    const { clusters, broker } = this.mix;
    const token = broker.hasTokens && { token: () => tokenOf({ role, expiresAtMs: Number.MAX_SAFE_INTEGER }) };
    const optionsOf = (name: string) => ({
      name,
      process,
      stateNamespace: this.stateNamespace,
      serviceUrls: [serviceUrlOf(name)],
      adminUrls: [adminUrlOf(name)],
    });
    return new Map(clusters.map((name) => [name, new PulsarConnection({ ...optionsOf(name), ...token })]));
  }

  supervisor(process: string, connections = this.connect(process)): Supervisor {
    const clusters = Array.from(connections.values(), (one) => supervisedCluster(one));
    return createSupervisor({ clusters }, { codecs: CODECS, ...this.settings(process) });
  }

  /** The status that a process sends to a command. `end` reads from it which topics the process syncs. */
  statusOf(process: string, supervisor: Supervisor): StatusDocument {
    const budget = { bytesPerSecond: 0, slots: 0, ...supervisor.slowPath.report() };
    return statusDocument({ ...supervisor.status(), process, atMs: Date.now(), uptimeMs: 0, members: [], budget });
  }
}

/** The installation that syncs the application's subscription. */
export class Product extends Installation {
  /** The clusters that the setting `active` of any file has named. */
  readonly named = new Set<string | undefined>();
  /** By process: the setting `active`, if its file is not the first one. */
  private readonly files = new Map<string, string | undefined>();
  /** False once the operator has listed the name. */
  isByPattern: boolean;
  /** The entries that the operator has added to the setting `subscriptions`. */
  readonly added: string[] = [];
  deselection: Deselection | undefined;
  /** The wrong key that the file has under `classicTopics` for now. */
  mistyped: string | undefined;

  constructor(mix: Mix) {
    super(mix);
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
        [this.mistyped ?? `${NAMESPACE}/*`]: {
          subscriptions: this.deselection ? left[this.deselection] : selected,
          audit,
          ...(active && { active }),
        },
      },
      defaults: { auditIntervalSeconds: 30 },
    };
  }
}
