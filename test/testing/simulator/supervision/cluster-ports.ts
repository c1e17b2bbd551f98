/** The ports of one cluster, in one process. */

import { orAborted } from '../../../../src/platform/index.js';
import { namespaceOf } from '../../../../src/supervisor/core/selection/index.js';
import type {
  ClusterLease,
  ExchangeHandler,
  ExchangeReply,
  Finding,
  PeerChannel,
  SupervisedCluster,
  TopicListUpdate,
} from '../../../../src/supervisor/ports/index.js';
import type { Agent } from './agent.js';
import type { SimulatedCluster } from './cluster.js';
import { SharedTopicPorts } from './shared-topic-ports.js';
import { sleepPorts } from './sleep-ports.js';
import { TOPICS } from './stage.js';
import { TopicPorts } from './topic-ports.js';

const KEEP_DELETED_MS = 4_000;
const EXCHANGE_TIMEOUT_MS = 2_000;

/** `handler` returns the supervisor's answers to layout requests. */
export function clusterPorts(
  agent: Agent,
  cluster: SimulatedCluster,
  clusters: ReadonlyMap<string, SimulatedCluster>,
  handler: () => ExchangeHandler,
): SupervisedCluster {
  const { name } = cluster;
  const required: SupervisedCluster = {
    name,
    ...sleepPorts(agent, cluster),
    openTopic: async (topic) => {
      await agent.call('openTopic', () => undefined);
      return new TopicPorts(agent, cluster, topic, clusters);
    },
    closeTopic: (ports) => (ports as TopicPorts).close(),
    watchTopics: (namespace, onUpdate, signal) => watchTopics(agent, cluster, namespace, onUpdate, signal),
    channel: (from) => channelTo(agent, cluster, from),
    lead: (signal) => lead(agent, cluster, handler, signal),
  };
  if (!agent.stage.isShared) return required;
  return {
    ...required,
    sharesSegments: true,
    keepDeletedMs: KEEP_DELETED_MS,
    prepare: () => agent.call('prepare', () => []),
    openTopic: (topic, { onRecreated }) => {
      const ports = new SharedTopicPorts(agent, cluster, topic, clusters);
      void ports.followRecreations(onRecreated);
      return ports;
    },
    checkTopic: (topic) =>
      agent.call('checkTopic', (): Finding[] =>
        cluster.topics.has(topic)
          ? []
          : [{ severity: 'fault', where: topic, what: 'it is missing', remedy: 'create it' }],
      ),
    readPolicies: () =>
      agent.call('readPolicies', () => {
        const policy = { clusters: cluster.policy, messageTtlSeconds: 0 };
        return { policies: new Map(TOPICS.map((topic) => [namespaceOf(topic), policy])), findings: [] };
      }),
  };
}

/** Reports the topics until the cluster ends its watches. A topic that is deleted and created again at once is not reported. */
async function watchTopics(
  agent: Agent,
  cluster: SimulatedCluster,
  namespace: string,
  onUpdate: (update: TopicListUpdate) => void,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const list = () => [...cluster.topics.keys()].filter((topic) => namespaceOf(topic) === namespace);
  const { watchEpoch } = cluster;
  let known = await agent.call('watchTopics', list);
  onUpdate({ type: 'snapshot', topics: known });
  while (!signal.aborted && cluster.watchEpoch === watchEpoch) {
    const [before, now] = [known, list()];
    const [added, removed] = [now.filter((one) => !before.includes(one)), before.filter((one) => !now.includes(one))];
    known = now;
    if (added.length + removed.length === 0) await cluster.changes.changed(signal);
    else {
      await agent.call('listTopics', () => undefined);
      onUpdate({ type: 'diff', added, removed });
    }
  }
  return [];
}

async function lead(
  agent: Agent,
  cluster: SimulatedCluster,
  handler: () => ExchangeHandler,
  signal: AbortSignal,
): Promise<ClusterLease> {
  const { isShared } = agent.stage;
  await agent.call('lead', () => undefined);
  signal.throwIfAborted();
  const lease = cluster.acquire(agent.process);
  if (lease === undefined) {
    await cluster.changes.changed(signal);
    while (cluster.lease !== undefined) await cluster.changes.changed(signal);
    return lead(agent, cluster, handler, signal);
  }
  const released = agent.opens(`lease ${cluster.name}`);
  const answerPeers = (given: ExchangeHandler) => {
    lease.handler = given;
    return () => {
      lease.handler = undefined;
    };
  };
  if (!isShared) answerPeers(handler());
  return {
    term: lease.term,
    ended: lease.ended,
    holds: () => cluster.lease === lease,
    ...(isShared ? { answerPeers } : {}),
    async release() {
      const needsLease = (what: string) =>
        (what.startsWith('controller') && what.endsWith(` on ${cluster.name}`)) ||
        (!isShared && what.startsWith('replicator') && what.includes(` ${cluster.name} ->`));
      const [user] = [...agent.open].filter(needsLease);
      agent.check(user === undefined, 'lease', `releases the lease of ${cluster.name} while its ${user} runs`);
      released();
      cluster.release(lease);
    },
  };
}

function channelTo(agent: Agent, cluster: SimulatedCluster, from: string): PeerChannel {
  const terms = new Map<string, number>();
  return {
    async exchange(_, requests, signal): Promise<ExchangeReply> {
      for (const { topic, state } of requests) {
        const { term = 0 } = state;
        agent.check(term >= (terms.get(topic) ?? 0), 'term', `has lowered the term of ${topic} on ${from} to ${term}`);
        terms.set(topic, term);
      }
      const waiting = new AbortController();
      const cancel = agent.stage.clock.schedule(EXCHANGE_TIMEOUT_MS, () => agent.process.isAlive && waiting.abort());
      const answer = agent.call('exchange', () => cluster.lease?.handler?.exchange(from, requests));
      const results = await orAborted(answer, waiting.signal).catch(() => undefined);
      cancel();
      signal.throwIfAborted();
      return results === undefined
        ? { type: 'failed', reason: 'no leader has answered' }
        : { type: 'answered', results };
    },
  };
}
