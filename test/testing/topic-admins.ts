/** In-memory implementations of `TopicAdmin` for the tests of its suite: correct ones, and ones with replaced methods. */

import { type TopicAdminSetup, testTopicAdmin } from 'isthmus/testing';
import type {
  CreationResult,
  TopicAdmin,
  TopicAttributes,
  TopicLookUps,
  TopicName,
} from '../../src/supervisor/ports/index.js';
import { type AdminFault, MemoryTopicAdmins } from '../support/memory-topic-admins.js';
import { verdictOf } from '../support/verdict.js';

const DOWN: AdminFault = { type: 'failed', failure: 'unavailable', reason: 'the cluster is down' };
export const DONE: CreationResult = { type: 'done' };

export type Change = (
  admin: TopicAdmin,
  admins: MemoryTopicAdmins,
) => { lookUps?: Partial<TopicLookUps> } & Partial<Omit<TopicAdmin, 'lookUps'>>;

/** Gives an admin the method `addAttributes`. */
export function adding(admin: TopicAdmin): Required<TopicAdmin> {
  const added = new Map<string, TopicAttributes>();
  const attributes: TopicLookUps['attributes'] = async (topic, ...rest) => {
    const value = added.get(topic.name);
    return value === undefined ? admin.lookUps.attributes(topic, ...rest) : { type: 'found', value };
  };
  const addAttributes: TopicAdmin['addAttributes'] = async ({ name }, _, value) => {
    added.set(name, value);
    return DONE;
  };
  return { ...admin, lookUps: { ...admin.lookUps, attributes }, addAttributes };
}

export function inMemory(change: Change = () => ({})): TopicAdminSetup {
  let isDown = false;
  const admins = new MemoryTopicAdmins({ before: async () => (isDown ? DOWN : undefined) });
  const namespace = { tenant: 'public', namespace: 'default' };
  admins.addNamespace('b', namespace);
  const admin = adding(admins.admin('b', 'suite'));
  const { lookUps, ...methods } = change(admin, admins);
  return {
    admin: { ...admin, ...methods, lookUps: { ...admin.lookUps, ...lookUps } },
    namespace,
    makeOrphans(topic) {
      admins.place('b', topic, { partitions: [1, 2] });
      return [1, 2];
    },
    deletePartition: (topic, index) => admins.remove('b', topic, { partitions: [index] }),
    deleteSegment: (topic, { segmentId }) => admins.remove('b', topic, { segments: [segmentId] }),
    attributes: () => ({ properties: { owner: 'team' }, policies: { ttl: 60 }, subscriptions: { app: 'shared' } }),
    setReachable(isReachable) {
      isDown = !isReachable;
    },
  };
}

/** Runs the `TopicAdmin` acceptance suite, optionally with injected bugs. Returns the first broken rule, or `accepted`. */
export const verdict = (change?: Change) => verdictOf((test) => testTopicAdmin(() => inMemory(change), test));

export const isNone = ({ namespace }: TopicName) => namespace.endsWith('-none');
