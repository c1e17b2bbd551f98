/** The faults for which `check` does not say "ready", and a warning, in clusters and in the selection of scalable topics. */
import { NAMESPACE, TOPIC } from '../../pulsar/classic/stage.js';
import type { Connection } from '../../world/broker/connection.js';
import { CODE, Refusal } from '../../world/broker/refusal.js';
import { type Step, scenesOf } from '../scene.js';
import { ALL, answering, namespaceHas, ran } from './steps.js';

const EVENTS = `${NAMESPACE}/events`;
const selecting = (topic: string, settings = {}) => ({ topics: { [topic]: { directions: ['a -> b'], ...settings } } });
const CONFIG = selecting(EVENTS);

const created =
  (cluster: string): Step =>
  (stage) =>
    stage.broker(cluster).controller.create(EVENTS, 1);
const stateHas = (policies: object): Step => [
  ran(CONFIG),
  (stage) => Object.assign(stage.broker('b').disk.namespaces.get('public/isthmus') ?? {}, policies),
];
/** `b` refuses this request for all segments. */
const forbidden =
  (name: 'subscribe' | 'getOrCreateSchema'): Step =>
  (stage) => {
    const broker = stage.broker('b');
    const accept = broker.accept.bind(broker);
    broker.accept = (client, caller) => {
      const connection = accept(client, caller) as Connection;
      const receive = connection.receive.bind(connection);
      connection.receive = (command, entry) =>
        command[name]?.topic.startsWith('segment:')
          ? connection.refuse(command[name].requestId, new Refusal(CODE.authorization, 'Not authorized'))
          : receive(command, entry);
      return connection;
    };
  };
const fault = (name: string, config: object, says: string, ...all: Step[]) =>
  scenesOf(name, { config, senders: [], prepare: [created('a'), ...all] }, ['check', 1, says]);

const MISREAD = `${NAMESPACE}/a%20b`;
const misread = (config: object, ...clusters: string[]) => ({
  ...{ config, senders: [], settings: { decodesNames: true } },
  prepare: clusters.map(
    (cluster): Step =>
      (stage) => {
        for (const topic of [MISREAD, `${NAMESPACE}/a b`]) stage.broker(cluster).controller.create(topic, 1);
      },
  ),
});
const migrated: Step = async (stage) => {
  await stage.write('a', 2);
  for (const broker of Object.values(stage.brokers)) broker.controller.migrate(TOPIC);
};

export const CHECK_SCENES = [
  scenesOf(
    'a name that the brokers misread',
    misread(selecting(MISREAD), 'a', 'b'),
    ['check', 1, 'the name of another topic'],
    ['run', 1, 'the name of another topic'],
  ),
  scenesOf('a source whose name is misread', misread({ moves: { [MISREAD]: { from: 'a', to: 'b' } } }, 'a'), [
    'check',
    1,
    'on a: its name has %',
  ]),
  scenesOf(
    'a destination whose name is misread',
    misread({ moves: { [TOPIC]: { from: 'a', to: 'b', as: MISREAD, segments: 1 } } }),
    ['check', 1, 'cannot be scalable: its name has %'],
  ),
  scenesOf('a migrated topic', { config: selecting(TOPIC), senders: [], prepare: migrated }, [
    'check',
    1,
    'historyRepeated',
  ]),
  fault('no right to consume', CONFIG, 'may not consume', created('b'), forbidden('subscribe')),
  fault('no right to produce', CONFIG, 'may not produce', created('b'), forbidden('getOrCreateSchema')),
  fault(
    'a replicated state namespace',
    CONFIG,
    'replicates the state namespace',
    created('b'),
    stateHas({ replication: ['a', 'b'] }),
  ),
  fault(
    'a filter in the state namespace',
    CONFIG,
    'the entry filters',
    created('b'),
    ran(CONFIG),
    answering('b', /namespaces.public.isthmus$/, '{"entryFilters":{"entryFilterNames":"jms"}}'),
  ),
  fault('a topic that may not be created', selecting(EVENTS, { createTopics: false }), 'does not exist'),
  fault('a classic topic under topics', selecting(TOPIC), 'classicTopics'),
  fault('a missing remote namespace', selecting(ALL), 'does not exist', (stage) =>
    stage.broker('b').disk.namespaces.delete(NAMESPACE),
  ),
  fault(
    'an unknown subscription',
    selecting(EVENTS, { subscriptions: ['biling'], active: 'a' }),
    'biling',
    created('b'),
  ),
  fault('a cluster with two names', CONFIG, 'the same cluster', (stage) => {
    const a = stage.broker('a');
    Object.assign(stage.broker('b'), { serve: a.serve.bind(a), accept: a.accept.bind(a) });
  }),
  fault(
    'no exclusive subscriptions',
    CONFIG,
    'Exclusive',
    created('b'),
    namespaceHas('a', { subscriptionTypesEnabled: ['Shared'] }),
  ),
];
