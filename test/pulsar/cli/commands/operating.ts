/** Two clusters in memory for the commands of operators. */
import { createLayout } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { afterEach, beforeEach, expect } from 'vitest';
import { systemClock } from '../../../../src/platform/index.js';
import { storeOf } from '../../../../src/pulsar/adapter/cluster/index.js';
import {
  type AutoScalePolicy,
  type PausableMembers,
  PulsarAdmin,
  StateTopic,
} from '../../../../src/pulsar/adapter/index.js';
import { parseCall } from '../../../../src/pulsar/cli/arguments.js';
import { type OperatedCluster, operate } from '../../../../src/pulsar/cli/commands/operate.js';
import { type Config, parseConfig } from '../../../../src/pulsar/cli/config/index.js';
import type { Terminal } from '../../../../src/pulsar/cli/terminal.js';
import { ModelBroker } from '../../adapter/model-broker.js';
import { invocationOf } from '../calls.js';

export const STATE = 'persistent://public/isthmus/state';
export const TOPIC = 'public/default/orders';
export const NAMES = ['a', 'b'];

export const brokers = new Map<string, ModelBroker>();
export const ends: (() => Promise<unknown>)[] = [];

/** Gives each test of the calling file new clusters. */
export function useClusters(): void {
  beforeEach(() => {
    for (const name of NAMES) brokers.set(name, new ModelBroker());
    const segments = ['0000-ffff-0', '0000-7fff-0', '8000-ffff-1'].map((name) => `segment://${TOPIC}/${name}`);
    for (const broker of brokers.values()) for (const topic of [STATE, ...segments]) broker.create(topic);
  });
  afterEach(async () => {
    for (const end of ends.splice(0).reverse()) await end();
  });
}

/** Connects a new process to the state topics of both clusters. */
export function connect(process: string): ReadonlyMap<string, StateTopic> {
  const options = { topic: STATE, process, clock: systemClock };
  const states = new Map(
    Array.from(brokers, ([name, one]) => [name, new StateTopic({ client: one.client(), ...options })]),
  );
  ends.push(() => Promise.all(Array.from(states.values(), (state) => state.close())));
  return states;
}

/** Resolves when other processes can see that this one replicates a topic from a to b. */
export async function joined(state: StateTopic, topic = TOPIC): Promise<PausableMembers> {
  const store = storeOf(topic, 'a', 'b');
  const members = state.join(store);
  await expect.poll(() => state.membersOf(store), { timeout: 30_000 }).toContain(state.process);
  return members;
}

export function topicsOf(segments: number): [MemoryTopic, MemoryTopic] {
  const layout = createLayout({ segments, nowMs: 1_800_000_000_000 });
  return [new MemoryTopic({ cluster: 'a', layout }), new MemoryTopic({ cluster: 'b', layout })];
}

/** A fake admin REST of one cluster, with the layout, the subscriptions and the policies of the topic. */
export function adminOf(
  topic: MemoryTopic,
  subscriptions = new Set<string>(),
  policies: AutoScalePolicy[] = [],
): PulsarAdmin {
  const done = { type: 'ok', value: undefined } as const;
  const names = subscriptions.size === 0 ? new Set(['isthmus.b']) : subscriptions;
  const admin: Partial<PulsarAdmin> = {
    persistentTopics: async () => ({ type: 'ok', value: [STATE] }),
    classic: { topics: async () => ({ type: 'ok', value: [] }) } as Partial<
      PulsarAdmin['classic']
    > as PulsarAdmin['classic'],
    scalableLayout: async () => ({ type: 'ok', value: topic.layout }),
    scalableTopics: async () => ({ type: 'ok', value: [`topic://${TOPIC}`] }),
    layout: PulsarAdmin.prototype.layout,
    deleteSubscription: async (_, name) => (names.delete(name) ? done : { type: 'notFound', reason: 'there is none' }),
    autoScalePolicy: async () => ({ type: 'ok', value: policies[0] }),
    setAutoScalePolicy: async (_, policy) => {
      policies.splice(0, 1, ...(policy === undefined ? [] : [policy]));
      return done;
    },
    subscriptions: async () => {
      const backlog = { type: 'QUEUE', backlogs: new Map([[0, 1]]), consumers: 0, uncovered: [], unavailable: [] };
      return { type: 'ok', value: new Map(Array.from(names, (name) => [name, backlog])) };
    },
    namespacePolicies: async () => ({ type: 'ok', value: { message_ttl_in_seconds: 3_600, backlog_quota_map: {} } }),
    read: async () => ({ type: 'notFound', reason: 'a scalable topic has no policies of its own' }),
    readTopic: async (_, __, parse) => ({ type: 'ok', value: parse({ subscriptions: {} }) }),
    namespacePolicy: async () => ({ type: 'ok', value: undefined }),
    brokerConfiguration: async () => ({ type: 'unauthorized', reason: 'not a super-user' }),
  };
  return admin as PulsarAdmin;
}

export function clustersOf(
  states: ReadonlyMap<string, StateTopic>,
  admins = topicsOf(1).map((topic) => adminOf(topic)),
): ReadonlyMap<string, OperatedCluster> {
  return new Map(
    Array.from(states, ([name, state], i) => {
      const [client, admin] = [(brokers.get(name) as ModelBroker).client(), admins[i] as PulsarAdmin];
      return [
        name,
        {
          name,
          client,
          admin,
          state,
          brokerName: async () => `pulsar-${name}`,
          stateNamespace: 'public/isthmus',
          stateTopic: STATE,
        },
      ];
    }),
  );
}

interface Settings {
  readonly config?: Config;
  readonly admins?: PulsarAdmin[];
  readonly confirm?: Terminal['confirm'];
}

/** Runs a command in a process of its own. `said` has the lines of both outputs. */
export async function called(
  topics: readonly MemoryTopic[],
  line: string | readonly string[],
  settings: Settings = {},
) {
  const {
    config = configOf({ [TOPIC]: { directions: 'a -> b' } }),
    admins = topics.map((topic) => adminOf(topic)),
    confirm,
  } = settings;
  const call = parseCall(typeof line === 'string' ? line.split(/ +/) : line, {});
  const said: string[] = [];
  const clusters = clustersOf(connect(`operator ${Math.random()}`), admins);
  return { code: await operate(invocationOf(call, said, confirm), config, clusters), said };
}

export function configOf(topics: object): Config {
  const cluster = (name: string) => ({ serviceUrls: `pulsar://${name}`, adminUrls: `http://${name}` });
  return parseConfig(JSON.stringify({ clusters: { a: cluster('a'), b: cluster('b') }, topics }), 'isthmus.yaml');
}
