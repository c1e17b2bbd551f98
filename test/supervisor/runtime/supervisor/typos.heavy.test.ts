/** A name that is missing from the configuration for a while deletes nothing on the clusters, and hides no report afterwards. */
import { createSupervisor, defaultCodecs, type Supervisor, type SupervisorSettings } from 'isthmus';
import { pulsarCluster } from 'isthmus/adapters/pulsar';
import { describe, expect, it } from 'vitest';
import { main } from '../../../../src/pulsar/cli/commands.js';
import {
  CLASSIC,
  CLUSTERS,
  command,
  consume,
  publish,
  start,
  TOPIC,
  topicOn,
  wait,
} from '../../../upgrades/sample-clusters.js';
import type { Broker } from '../../../world/broker/broker.js';
import { onModels } from '../../../world/on-model.js';

await defaultCodecs();

type Brokers = Record<keyof typeof CLUSTERS, Broker>;
type Pair = readonly [string, string];

const NAMES = { topic: TOPIC, subscription: 'billing', direction: ['east', 'west'] as Pair };
type Names = typeof NAMES;

const TYPOS: Record<string, Partial<Names>> = {
  topic: { topic: `${TOPIC}x` },
  namespace: { topic: 'geo/shopx/*' },
  subscription: { subscription: 'biling' },
  direction: { direction: ['west', 'east'] },
};

const replicated = ({ topic, direction }: Names): SupervisorSettings => ({
  topics: { [topic]: { directions: [direction], audit: true, auditIntervalSeconds: 10 } },
});
const moved = ({ topic, direction: [from, to] }: Names): SupervisorSettings => ({
  topics: {},
  moves: { [topic]: { from, to } },
});
const synced = ({ topic, subscription }: Names) => ({ [topic]: { subscriptions: [subscription], active: 'east' } });

const run = (settings: SupervisorSettings) => start({ createSupervisor, pulsarCluster }, 'one', settings);
const codesOf = (supervisor: Supervisor) => supervisor.status().problems.map(({ code }) => code);
const storedOn = ({ disk }: Broker) => disk.history.flatMap(({ entry }) => entry.payloads);
const subscriptionsOn = ({ east, west }: Brokers) =>
  [east, west].flatMap((one) =>
    [...(topicOn(one)?.subscriptions ?? [])].flatMap(([name, { isDurable }]) =>
      isDurable ? `${one.name} ${name}` : [],
    ),
  );

function create({ east, west }: Brokers, kind: 'scalable' | 'classic' | 'source'): void {
  for (const broker of [east, west]) {
    broker.disk.namespaces.set('geo/shop', kind === 'classic' ? { replication: ['east', 'west'] } : {});
    if (kind === 'scalable') broker.controller.create(TOPIC, 1);
    else if (kind === 'classic' || broker === east) broker.createTopic(CLASSIC);
  }
  east.topic(CLASSIC)?.subscribe('billing', 'earliest');
  const scalable = east.disk.scalables.get(TOPIC);
  if (scalable !== undefined) east.controller.subscribe(TOPIC, scalable, 'billing', 'QUEUE');
}

/** The typo reaches a running process, and then one that starts. Meanwhile, east gets a message and deletes what nothing keeps. */
async function throughTypo(
  brokers: Brokers,
  running: Supervisor,
  wrong: SupervisorSettings,
  right: SupervisorSettings,
) {
  // The pin comes and goes with the copies that are on their way.
  const before = subscriptionsOn(brokers).filter((name) => !name.includes('.pin.'));
  running.change(wrong);
  await wait(60);
  await running.stop();
  const restarted = run(wrong);
  publish(topicOn(brokers.east), 'during');
  topicOn(brokers.east)?.roll();
  await wait(120);
  expect(subscriptionsOn(brokers)).toEqual(expect.arrayContaining(before));
  restarted.change(right);
  await wait(120);
  return restarted;
}

describe.each(['topic', 'namespace', 'direction'])('after a typo in the %s', (kind) => {
  const wrong = { ...NAMES, ...TYPOS[kind] };

  it('a scalable topic continues at its cursor, and keeps its pause, its loss and the finding of its audit', () =>
    onModels(CLUSTERS, async (brokers) => {
      const { east, west } = brokers;
      create(brokers, 'scalable');
      const settings = replicated(NAMES);
      const first = run(settings);
      await wait(60);
      publish(topicOn(east), 'before');
      await wait(30);
      const copy = west.disk.history.find(({ entry }) => entry.payloads.includes('before'));
      if (copy !== undefined) topicOn(west)?.append(copy.entry);
      await wait(30);
      await first.stop();
      publish(topicOn(east), 'lost');
      for (const subscription of topicOn(east)?.subscriptions.values() ?? []) subscription.clear();
      topicOn(east)?.unsubscribe('isthmus.west');
      topicOn(east)?.roll();
      await wait(30);
      publish(topicOn(east), 'after the loss');
      const second = run(settings);
      await wait(120);
      await command(main, `pause ${TOPIC} --from east`, { topics: { [TOPIC]: {} } });
      await wait(30);
      const reported = codesOf(second);
      expect(reported).toEqual(expect.arrayContaining(['copiesDiffer', 'paused', expect.stringMatching(/Lost$/)]));
      const third = await throughTypo(brokers, second, replicated(wrong), settings);
      expect(codesOf(third)).toEqual(expect.arrayContaining(reported));
      await command(main, `resume ${TOPIC} --from east`, { topics: { [TOPIC]: {} } });
      await wait(30);
      expect(storedOn(west)).toEqual(['before', 'before', 'after the loss', 'during']);
    }));

  it('a move continues with its record, and copies each message once', () =>
    onModels(CLUSTERS, async (brokers) => {
      create(brokers, 'source');
      consume(brokers.east);
      const first = run(moved(NAMES));
      await wait(30);
      publish(topicOn(brokers.east), 'before');
      await wait(30);
      const second = await throughTypo(brokers, first, moved(wrong), moved(NAMES));
      expect([storedOn(brokers.west), codesOf(second)]).toEqual([['before', 'during'], []]);
    }));
});

describe.each(['topic', 'namespace', 'subscription'])('after a typo in the %s', (kind) => {
  it.each(['classic', 'scalable'] as const)('the mirror on a %s topic has its backlog, and is selected again', (type) =>
    onModels(CLUSTERS, async (brokers) => {
      const settingsOf = (names: Names): SupervisorSettings =>
        type === 'classic' ? { topics: {}, classicTopics: synced(names) } : { topics: synced(names) };
      create(brokers, type);
      const first = run(settingsOf(NAMES));
      consume(brokers.east, 1);
      await wait(60);
      for (const payload of ['processed', 'open']) {
        publish(topicOn(brokers.east), payload);
        await wait(60);
      }
      expect(first.status().problems).toEqual([]);
      const second = await throughTypo(brokers, first, settingsOf({ ...NAMES, ...TYPOS[kind] }), settingsOf(NAMES));
      const { subscriptions, ledgers } = topicOn(brokers.west) ?? {};
      const passed = subscriptions?.get('billing')?.cursor.markDelete ?? Number.POSITIVE_INFINITY;
      const open = ledgers?.entries.flatMap((one) => (one.position > passed && !one.isMarker ? one.payloads : []));
      expect([open, subscriptions?.get('billing')?.cursor.later.size]).toEqual([['open', 'during'], 0]);
      // On a scalable topic, a new process can count the repeats only after the consumers have passed the backlog of its start.
      consume(brokers.east);
      await wait(60);
      expect(codesOf(second)).toEqual([]);
    }),
  );
});
