/** isthmus is killed, and the destination deletes the ledger that the next process must read back. */
import { expect, it } from 'vitest';
import { createSupervisor, type Supervisor, type SupervisorSettings } from '../../src/index.js';
import { PulsarConnection, supervisedCluster } from '../../src/pulsar/adapter/cluster/index.js';
import { CODECS } from './actors/product.js';
import type { Broker } from './broker/broker.js';
import { readEntry, writeEntry } from './broker/entries.js';
import { EVICTION } from './broker/quotas.js';
import { Process } from './machine/loop.js';
import { addressesOf, onModels } from './on-model.js';
import { furnish } from './plan/furnish.js';
import { NAMESPACE } from './plan/mix.js';
import { PLAIN, TOPIC } from './plan/plain.js';

const SETTINGS: SupervisorSettings = { topics: { [TOPIC]: { directions: [['a', 'b']], convergeLayouts: false } } };

const wait = (seconds: number) => new Promise((resolve) => setTimeout(resolve, seconds * 1_000));
const segmentOf = ({ controller }: Broker) => controller.segmentsOf(TOPIC)[0] ?? expect.unreachable();

function cluster(name: string) {
  const { serviceUrl, adminUrl } = addressesOf(name);
  return supervisedCluster(new PulsarConnection({ name, serviceUrls: [serviceUrl], adminUrls: [adminUrl] }));
}

/** Plays a story, in which a number is a pause in seconds. Returns how many copies `b` has ever stored, and the reports. */
function outcomeOf(story: string) {
  return onModels({ a: {}, b: {} }, async ({ a, b }) => {
    for (const broker of [a, b]) furnish(broker, PLAIN);
    for (const { controller } of [a, b]) controller.create(TOPIC, 1);
    let process: Process | undefined;
    let supervisor: Supervisor | undefined;
    let sent = 0;
    const events: string[] = [];
    const copies = () => b.disk.history.filter(({ topic }) => topic === TOPIC).length;
    const setPolicy = (policy: object) => b.disk.namespaces.set(NAMESPACE, { ...PLAIN.policies, ...policy });
    const evictAt = (limitSize: number) => setPolicy({ backlogQuota: { limitSize, limitTime: -1, policy: EVICTION } });
    const send = (ageMs: number) => {
      for (const end = sent + 10; sent < end; sent++) {
        const outer = { producerName: 'shop', sequenceId: sent, publishedAtMs: Date.now() - ageMs };
        segmentOf(a).append(readEntry(writeEntry(outer, [{ key: 'k', payload: `message ${sent}` }], false)));
      }
    };
    async function run() {
      supervisor = createSupervisor({ clusters: ['a', 'b'].map(cluster) }, { ...SETTINGS, codecs: CODECS });
      void supervisor.start();
      for await (const one of supervisor) if (one.type === 'replicator') events.push(one.event.type);
    }
    const steps = {
      start() {
        process = new Process(a.loop, 'isthmus');
        process.after(0, () => void run());
      },
      stop: () => process?.after(0, () => void supervisor?.stop()),
      kill: () => process?.kill(),
      send: () => send(0),
      sendOld: () => send(3_600_000),
      async untilCopied() {
        while (copies() < sent) await wait(0.001);
      },
      timeToLive: () => setPolicy({ messageTTL: 600 }),
      timeToLiveAndRetention: () =>
        setPolicy({ messageTTL: 600, retention: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } }),
      largeQuota: () => evictAt(1e10),
      /** A producer of `b` fills a new ledger, and an eviction leaves exactly that ledger. */
      evictLedger() {
        const outer = { producerName: 'local', sequenceId: 0, publishedAtMs: Date.now() };
        const entry = readEntry(writeEntry(outer, [{ key: 'k', payload: 'x'.repeat(1_000) }], false));
        segmentOf(b).roll();
        segmentOf(b).append(entry);
        evictAt(Math.ceil(entry.bytes.length / 0.9));
        segmentOf(b).quotas.apply();
      },
      roll: () => segmentOf(b).roll(),
      brokerDown: () => b.end('killed'),
      brokerUp: () => b.start(),
    };
    for (const step of story.split(' '))
      await (Number(step) ? wait(Number(step)) : steps[step as keyof typeof steps]());
    const problems = supervisor?.status().problems.map(({ code, cause }) => `${code}: ${cause}`);
    return { copies: copies(), problems, events: events.filter((type) => type === 'possiblyRepeated') };
  });
}

it.for([
  ['old copies', 'timeToLive start 15 sendOld 20 sendOld untilCopied kill 30 roll 30 start 90'],
  ['the copies of a long outage', 'timeToLive start 15 send 20 send untilCopied kill 700 roll 30 start 90'],
] as const)('duplicates are reported if a time to live has deleted %s after a crash', async ([, story]) => {
  expect(await outcomeOf(story)).toEqual({
    copies: 30,
    problems: [expect.stringMatching(/^messagesMaybeRepeated: b may get .* twice.*a time to live of 600 s$/)],
    events: ['possiblyRepeated'],
  });
});

it('duplicates are reported if a quota by size has evicted the ledger of the copies after a crash', async () => {
  const story = 'start 15 send 20 send untilCopied kill evictLedger roll 200 start 90';
  // The count includes the message of the producer of `b`.
  expect(await outcomeOf(story)).toMatchObject({ copies: 31, events: ['possiblyRepeated'] });
});

it.for([
  [
    'a retention keeps the copies',
    'timeToLiveAndRetention start 15 sendOld 20 sendOld untilCopied kill 30 roll 30 start 90',
  ],
  ['the destination has no time to live', 'start 15 sendOld 20 kill sendOld roll 30 start 90'],
  ['the backlog is younger than the time to live', 'timeToLive start 15 send 20 kill 700 roll 30 send start 90'],
  ['isthmus was stopped in order', 'timeToLive start 15 sendOld 20 stop 20 sendOld roll 30 start 90'],
  ['isthmus is killed far below a quota that evicts', 'largeQuota start 15 send 20 kill send roll 120 start 90'],
  [
    'its broker restarts far below a quota that evicts',
    'largeQuota start 15 send 20 brokerDown 5 send 90 brokerUp 120',
  ],
  ['isthmus keeps running', 'timeToLive start 15 sendOld 20 roll 30 sendOld 90'],
] as const)('a closed ledger of the destination causes no duplicate and no report if %s', async ([, story]) => {
  expect(await outcomeOf(story)).toEqual({ copies: 20, problems: [], events: [] });
});
