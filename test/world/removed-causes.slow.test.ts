/** A source deletes messages while isthmus is stopped, and no longer has the limit when isthmus starts. */
import { describe, expect, it } from 'vitest';
import { createSupervisor, type Supervisor, type SupervisorSettings } from '../../src/index.js';
import { PulsarConnection, supervisedCluster } from '../../src/pulsar/adapter/cluster/index.js';
import { CODECS } from './actors/product.js';
import type { Policies } from './broker/disk.js';
import { readEntry, writeEntry } from './broker/entries.js';
import { EVICTION } from './broker/quotas.js';
import { addressesOf, onModels } from './on-model.js';
import { furnish } from './plan/furnish.js';
import { NAMESPACE } from './plan/mix.js';
import { PLAIN, TOPIC } from './plan/plain.js';

const REPLICATED: SupervisorSettings = { topics: { [TOPIC]: { directions: [['a', 'b']] } } };
const MOVED: SupervisorSettings = { topics: {}, moves: { [TOPIC]: { from: 'a', to: 'b' } } };

const wait = (seconds: number) => new Promise((resolve) => setTimeout(resolve, seconds * 1_000));

function cluster(name: string) {
  const { serviceUrl, adminUrl } = addressesOf(name);
  return supervisedCluster(new PulsarConnection({ name, serviceUrls: [serviceUrl], adminUrls: [adminUrl] }));
}

/** Plays a story that ends with a start. A number in it is a pause, in seconds. */
function outcomeOf(story: string, settings = REPLICATED, unlogged: readonly number[] = []) {
  return onModels({ a: {}, b: {} }, async ({ a, b }) => {
    for (const broker of [a, b]) furnish(broker, PLAIN);
    if (settings === MOVED) a.createClassic(TOPIC, 0);
    else for (const { controller } of [a, b]) controller.create(TOPIC, 1);
    let name = settings === MOVED ? `persistent://${TOPIC}` : `segment://${TOPIC}/0000-ffff-0`;
    const topic = () => a.topic(name) ?? expect.unreachable();
    const limit = (policies: Policies) => () => a.disk.namespaces.set(NAMESPACE, policies);
    const logged: (string | undefined)[] = [];
    let supervisor: Supervisor | undefined;
    let sent = 0;
    const listen = async (events: Supervisor) => {
      for await (const one of events)
        if (
          one.type === 'replicator' &&
          one.event.type === 'possiblyLostAtSource' &&
          !unlogged.includes(one.event.segmentId)
        )
          logged.push(one.event.cause);
    };
    const steps = {
      async start() {
        supervisor = createSupervisor({ clusters: ['a', 'b'].map(cluster) }, { ...settings, codecs: CODECS });
        void listen(supervisor);
        await supervisor.start();
        await wait(15);
      },
      stop: () => supervisor?.stop(),
      send() {
        for (const end = sent + 10; sent < end; sent++) {
          const outer = { producerName: 'shop', sequenceId: sent, publishedAtMs: Date.now() };
          topic().append(readEntry(writeEntry(outer, [{ key: 'k', payload: `message ${sent}` }], false)));
        }
      },
      expiry: limit({ subscriptionExpirationTime: 1 }),
      ttl: limit({ messageTTL: 60 }),
      longTtl: limit({ messageTTL: 3_600 }),
      quota: limit({ backlogQuota: { limitSize: 1, limitTime: -1, policy: EVICTION } }),
      lift: limit({}),
      unload: () => a.unload(name),
      roll: () => topic().roll(),
      /** The backlog of an application keeps the sealed segment. */
      split() {
        a.controller.subscribe(TOPIC, a.disk.scalables.get(TOPIC) ?? expect.unreachable(), 'app', 'QUEUE');
        a.controller.change(TOPIC, { type: 'split', segmentIds: [0] }, () => undefined);
      },
      /** A split that has begun before a subscription is registered gives it to no child. */
      async racingSplit() {
        const scalable = a.disk.scalables.get(TOPIC) ?? expect.unreachable();
        scalable.subscriptions.delete('isthmus.b');
        b.controller.subscribe(TOPIC, b.disk.scalables.get(TOPIC) ?? expect.unreachable(), 'app', 'QUEUE');
        steps.split();
        name = `segment://${TOPIC}/0000-7fff-1`;
        while (a.topic(name) === undefined) await wait(0.001);
        steps.send();
      },
    };
    for (const step of `${story} start`.split(' ')) {
      await (Number(step) ? wait(Number(step)) : steps[step as keyof typeof steps]());
      await wait(3);
    }
    const { problems, lags } = supervisor?.status() ?? expect.unreachable();
    return {
      missing: sent - b.disk.history.length,
      reports: problems.flatMap(({ code, cause }) => (/Lost|WentBack/.test(code) ? cause : [])),
      logged,
      isUpToDate: lags[0]?.state === 'upToDate',
      verdicts: (await supervisor?.verify(TOPIC))?.map(({ result }) => result),
    };
  });
}

describe('status, log and verify report a loss', () => {
  const EXPIRED = 'the subscription isthmus.b has expired';
  const TTL = 'raised or removed since (the namespace has a time to live of 60 s)';

  it.for<[string, string, string, SupervisorSettings?]>([
    ['an expiry that isthmus has never seen', 'start send stop expiry send 70 lift unload send', EXPIRED],
    ['an expiry on a segment that is sealed since', 'start send stop expiry send 70 lift unload send split', EXPIRED],
    ['a time to live that is removed', 'ttl start send stop send 70 lift unload send', TTL],
    ['a time to live that is raised', 'start send ttl 60 stop send 70 longTtl unload send', TTL],
    ['a quota that is removed', 'start send quota 60 stop send 70 lift unload send', 'a backlog quota that evicts'],
    [
      'an unseen quota that has also evicted stored entries',
      'start send stop quota send unload send 10 lift',
      'has moved the subscription',
    ],
    ['a removed time to live of a moved topic', 'ttl start send stop send 70 lift unload send', TTL, MOVED],
    [
      'an unseen time to live that a partition has counted',
      'start send stop ttl send 70 lift roll send',
      'have expired',
      MOVED,
    ],
  ])('through %s', async ([, story, cause, settings]) => {
    const said = [expect.stringContaining(cause)];
    // The children of such a split have lacked the subscription too. Whether they report that depends on timing.
    const children = story.endsWith(' split') ? [1, 2] : [];
    expect(await outcomeOf(story, settings, children)).toEqual({
      missing: 10,
      reports: said,
      logged: said,
      isUpToDate: false,
      verdicts: ['cannotTell'],
    });
  });
});

it.for([
  ['a long stop with unloads', 'start send stop 300 unload unload send'],
  ['a stop that is shorter than the removed limit', 'longTtl start send stop 300 lift unload send'],
  ['a stop after the removal of a limit', 'ttl start send lift 70 stop 300 unload send'],
  ['a split whose new segments lack the subscription for a moment', 'start send racingSplit 20 stop'],
  ['the same split just before a start', 'start send stop racingSplit'],
  ['a stop that follows a harmless expiry', 'start send stop expiry 70 lift start send stop 300 unload send'],
] as const)('nothing is reported after %s', async ([, story]) => {
  expect(await outcomeOf(story)).toEqual({
    missing: 0,
    reports: [],
    logged: [],
    isUpToDate: true,
    verdicts: ['equal'],
  });
});
