/** Builds the product's objects for a world, as a program of a user does, with the default timings. */

import { createSupervisor, defaultCodecs, type Supervisor, type SupervisorSettings } from '../../../src/index.js';
import { type MoveEnds, PulsarConnection, supervisedCluster } from '../../../src/pulsar/adapter/cluster/index.js';
import { type Move, moveOf } from '../../../src/supervisor/core/selection/index.js';
import { ADMIN, tokenOf } from '../broker/access.js';
import { serviceUrlOf } from '../broker/connection.js';
import type { Loop } from '../machine/loop.js';
import { hostOf } from '../machine/network.js';
import { uses } from '../plan/features.js';
import { BILLING, type Mix, NAMESPACE } from '../plan/mix.js';

/** They are loaded before any world runs, because that needs the real disk. With them, the supervisor starts no threads. */
export const CODECS = await defaultCodecs();

export const adminUrlOf = (cluster: string): string => `http://${hostOf(cluster)}:8080`;

/** The role with which isthmus produces and consumes on clusters with tokens, and its rights. */
export const ROLE = 'replication';
export const ACTIONS = ['produce', 'consume'] as const;

const TOKEN_MS = 90_000;
const ROUTE = { from: 'a', to: 'b' } as const;

export type Connections = ReadonlyMap<string, PulsarConnection>;

export class Product {
  /** If true, the operator has removed all topics from the configuration. */
  isEmptied = false;
  /** While the issuer is down, each token is the one from its last moment. */
  private outage = { fromMs: 0, untilMs: 0 };

  constructor(
    private readonly loop: Loop,
    private readonly mix: Mix,
  ) {}

  stopIssuing(ms: number): void {
    this.outage = { fromMs: this.loop.nowMs, untilMs: this.loop.nowMs + ms };
  }

  connect(process: string): Connections {
    const { loop, mix } = this;
    const issuing = (role: string) => () => {
      const issuedAtMs = loop.nowMs < this.outage.untilMs ? this.outage.fromMs : loop.nowMs;
      return tokenOf({ role, expiresAtMs: issuedAtMs + TOKEN_MS });
    };
    const tokens = uses(mix, 'tokens') && { token: issuing(ROLE), layoutToken: issuing(ADMIN) };
    const optionsOf = (name: string) => ({
      name,
      process,
      serviceUrls: [serviceUrlOf(name)],
      adminUrls: [adminUrlOf(name)],
    });
    return new Map(mix.clusters.map((name) => [name, new PulsarConnection({ ...optionsOf(name), ...tokens })]));
  }

  supervisor(process: string, connections = this.connect(process)): Supervisor {
    const { clusters, processes, hasNearClusters, sleepAfterMs, memoryBytes } = this.mix;
    const nearCluster = hasNearClusters ? clusters[processes.indexOf(process) % clusters.length] : undefined;
    return createSupervisor(
      { clusters: Array.from(connections.values(), (one) => supervisedCluster(one)) },
      { codecs: CODECS, sleepAfterMs, nearCluster, memoryBytes, ...this.settings() },
    );
  }

  /** As `isthmus cutover` builds them, in a process that replicates nothing. */
  endsOf(topic: string, connections: Connections): MoveEnds {
    const [from, to] = [...connections.values()] as [PulsarConnection, PulsarConnection];
    const moves = new Map(Object.entries(this.settings().moves ?? {}));
    return { move: moveOf(moves, topic) as Move, moves: () => moves, from, to, subscriptionPrefix: 'isthmus' };
  }

  settings(): SupervisorSettings {
    const { mix } = this;
    const { directions, convergeLayouts, audit, move } = mix;
    const copyAttributes = uses(mix, 'copyAttributes');
    const hash = move && 'partitions' in move.destination ? ({ hash: 'java' } as const) : {};
    const selected = uses(mix, 'byPolicy') ? ['sh*/*/*'] : mix.selectsByPattern ? [`${NAMESPACE}/*`] : mix.topics;
    const entries = this.isEmptied ? [] : selected;
    const createTopics = !move && Object.values(mix.segments).includes(0);
    return {
      topics: Object.fromEntries(move ? [] : entries.map((entry) => [entry, {}])),
      moves: Object.fromEntries(
        move ? entries.map((entry) => [entry, { ...ROUTE, ...move.destination, ...hash, copyAttributes }]) : [],
      ),
      defaults: move
        ? { audit }
        : {
            ...{ convergeLayouts, audit, createTopics },
            ...(uses(mix, 'bareTopics') && { copyAttributes: false }),
            ...{ mergeColdSegments: uses(mix, 'scaling'), keepLowestCap: uses(mix, 'scaling') },
            directions: uses(mix, 'byPolicy') ? 'policy' : directions,
            ...(uses(mix, 'startsAtEnd') && { startAt: 'latest' }),
            subscriptions: mix.follows ? [BILLING] : [],
            ...(mix.follows && !uses(mix, 'unnamedActive') && { active: 'a' }),
          },
    };
  }
}
