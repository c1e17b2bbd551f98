/** A broker on a storage with the optional members that only a cluster like Pulsar has. */
import type { ExchangeHandler, SupervisedCluster, SupervisedTopic } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import type { Broker } from 'isthmus/adapters/storage';
import type { SupervisedClusterSetup } from 'isthmus/testing';
import { brokerOn, numbered } from './storage.js';

export type ClusterMistake = (inner: Broker) => Partial<SupervisedCluster>;

export async function supervisedBroker(mistake: ClusterMistake = () => ({})): Promise<SupervisedClusterSetup> {
  const storage = memoryStorage();
  const [broker, destination] = [await brokerOn(storage), await brokerOn(memoryStorage(), { cluster: 'west' })];
  const reopen = async () => {
    const inner = await brokerOn(storage, { leaseMs: 2_000 });
    return { ...inner, ...mistake(inner) };
  };
  return {
    ...{ cluster: await reopen(), topics: ['orders', 'bills'], reopen, destination, remove: broker.deleteTopic },
    create: async (topic) => void (await Promise.all([broker, destination].map((one) => one.createTopic(topic)))),
    publish: async (topic) => void (await broker.openTopic(topic).producer('p').send(numbered(0, 1))),
  };
}

/** Returns the members to add. All processes of one cluster must use the same result. */
export function furtherMembers(): (broker: Broker) => Partial<SupervisedCluster> {
  let leader: ExchangeHandler | undefined;
  const answerPeers = (handler: ExchangeHandler) => {
    leader = handler;
    return () => {
      leader = undefined;
    };
  };
  const topicOf = (broker: Broker, name: string): SupervisedTopic => {
    const topic = broker.openTopic(name);
    return {
      ...topic,
      repairLayout: async () => undefined,
      stopAutomaticMerges: async () => undefined,
      async connect(destination) {
        const remote = destination.remote?.(broker.name);
        if (remote === undefined) throw new Error('the destination has no `remote`');
        const pauses = { paused: new Set<undefined>(), onChange: () => () => undefined };
        const ports = { source: topic.source(remote.cluster), remote, cursors: topic.cursors(remote.cluster) };
        return { ...ports, pauses, close: async () => undefined, leave: () => undefined };
      },
    };
  };
  return (broker) => ({
    openTopic: (name) => topicOf(broker, name),
    closeTopic: () => undefined,
    prepare: async () => [],
    readPolicies: async () => ({ policies: new Map(), findings: [] }),
    checkTopic: async (where) =>
      (await broker.topics()).includes(where)
        ? []
        : [{ severity: 'fault', where, what: 'it is missing', remedy: 'create it' }],
    async lead(signal) {
      const lease = await broker.lead(signal);
      return { term: lease.term, holds: () => lease.holds(), release: () => lease.release(), answerPeers };
    },
    channel: (from) => ({
      exchange: async (_, requests) =>
        leader
          ? { type: 'answered', results: await leader.exchange(from, requests) }
          : { type: 'failed', reason: 'no leader' },
    }),
  });
}
