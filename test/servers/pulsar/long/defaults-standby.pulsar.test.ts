/** Which subscriptions of a standby isthmus syncs, also after an upgrade. Pulsar's own clients count the messages. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { replicatedNamespace, sharedTenant } from '../../../../scripts/real-brokers/replicating.js';
import { installedIn, ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { installRelease } from '../../../../scripts/releases.js';
import type { StatusDocument } from '../../../../src/pulsar/cli/status/index.js';
import { Judge } from '../judge/index.js';
import { waitFor } from '../scenario.js';
import { expectOk, type Side, Stage } from '../stage.js';

const BILLING = 'billing';
const SYNCED = { subscriptions: [BILLING], active: 'a' };
const TENANT = `standby-${Date.now().toString(36)}`;
const LIMIT_MS = 500_000;

const judge = new Judge();
let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
  await sharedTenant([stage.a.broker, stage.b.broker], TENANT);
}, 300_000);
afterAll(() => Promise.all([judge.close(), stage?.close()]));

interface Consumer {
  /** Processes at least that many messages, and all that follow at once. */
  take(count: number): Promise<readonly string[]>;
  close(): Promise<void>;
}

/** A topic on both clusters, in a namespace of its own without a retention. */
interface Topic {
  readonly name: string;
  readonly settings: Readonly<Record<string, unknown>>;
  subscribe(side: Side): Promise<unknown>;
  send(side: Side, texts: readonly string[]): Promise<unknown>;
  consumer(side: Side): Promise<Consumer>;
  /** In entries. Undefined without the subscription. */
  backlog(side: Side): Promise<number | undefined>;
}

async function classicTopic(namespace: string): Promise<Topic> {
  await replicatedNamespace([stage.a.broker, stage.b.broker], namespace);
  const app = ({ broker }: Side) => judge.application('java', { cluster: broker, namespace });
  await app(stage.a).create('orders');
  return {
    name: `${namespace}/orders`,
    settings: { classicTopics: { [`${namespace}/orders`]: SYNCED } },
    subscribe: (side) => app(side).consume('orders', BILLING, { atMost: 0 }),
    send: (side, texts) =>
      app(side).send(
        'orders',
        texts.map((value) => ({ value })),
      ),
    consumer: async (side) => ({
      take: async (atLeast) =>
        (await app(side).consume('orders', BILLING, { atLeast })).map(({ value }) => String(value)),
      close: async () => undefined,
    }),
    async backlog(side) {
      const { subscriptions } = (await app(side).admin('GET', 'orders', 'stats')) as {
        readonly subscriptions: Record<string, { readonly msgBacklog: number }>;
      };
      return subscriptions[BILLING]?.msgBacklog;
    },
  };
}

async function scalableTopic(namespace: string): Promise<Topic> {
  const name = `${namespace}/orders`;
  for (const { broker, admin } of stage.sides) {
    await rest(broker, 'PUT', `namespaces/${namespace}`, {
      bundles: { numBundles: 1 },
      replication_clusters: [broker.name],
    });
    expectOk(await admin.createScalable(name, 2));
  }
  return {
    name,
    settings: { topics: { [name]: SYNCED } },
    subscribe: async ({ admin }) => expectOk(await admin.putSubscription(name, BILLING, 'STREAM')),
    async send({ java }, texts) {
      const producer = await java.producer(`topic://${name}`, { batching: false });
      await producer.send(texts.map((text) => ({ key: text, text })));
      await producer.close();
    },
    async consumer({ java }) {
      const consumer = await java.streamConsumer(`topic://${name}`, BILLING);
      return {
        async take(count) {
          const reads = [await consumer.read({ count }), await consumer.read({ quietMs: 1_000 })];
          return reads.flatMap(({ messages }) => messages.map(({ hex = '' }) => Buffer.from(hex, 'hex').toString()));
        },
        close: async () => void (await consumer.close()),
      };
    },
    async backlog({ admin }) {
      const backlogs = expectOk(await admin.subscriptions(name)).get(BILLING)?.backlogs;
      return backlogs && [...backlogs.values()].reduce((sum, entries) => sum + entries, 0);
    },
  };
}

const numbered = (prefix: string, count: number) => Array.from({ length: count }, (_, i) => `${prefix}${i}`);
const linesOf = ({ topics }: StatusDocument) => topics.flatMap(({ subscriptions }) => subscriptions);
const hasState = (wanted: string) => (status: StatusDocument) => linesOf(status).some(({ state }) => state === wanted);

async function start({ name, settings }: Topic, installed = installedIn()): Promise<ReplicatorProcess> {
  const more = { ...settings, stateNamespace: `public/state-${name.split('/').slice(0, 2).join('-')}` };
  const process = await ReplicatorProcess.start({ clusters: [stage.a.broker, stage.b.broker], more, installed });
  onTestFinished(async () => void (await process.stop()));
  return process;
}

async function takeOnce(topic: Topic, side: Side, count: number): Promise<readonly string[]> {
  const consumer = await topic.consumer(side);
  return (await consumer.take(count).finally(consumer.close)).toSorted();
}

/** A backlog can have more entries than a producer has sent messages. */
function untilSameBacklog(topic: Topic, messages: number): Promise<void> {
  return waitFor('the standby has the backlog of the active cluster', async () => {
    const [active = 0, standby] = await Promise.all(stage.sides.map((side) => topic.backlog(side)));
    return active >= messages && standby === active;
  });
}

/** Producers write on both clusters, and a consumer on `a` processes each message. It stays connected until `leave`. */
async function startTraffic(topic: Topic, prefix: string) {
  const consumer = await topic.consumer(stage.a);
  const [sent, processed] = [[] as string[], [] as string[]];
  let isRunning = true;
  const run = async () => {
    for (let round = 0; isRunning; round++) {
      for (const side of stage.sides) {
        const texts = numbered(`${prefix}-${side.broker.name}-${round}-`, 5);
        await topic.send(side, texts);
        sent.push(...texts);
      }
      processed.push(...(await consumer.take(5)));
    }
    if (sent.length > processed.length) processed.push(...(await consumer.take(sent.length - processed.length)));
  };
  const running = run();
  // `stop` reports the failure.
  running.catch(() => undefined);
  const stop = () => {
    isRunning = false;
    return running;
  };
  onTestFinished(() => stop().catch(() => undefined));
  return { sent, processed, stop, leave: consumer.close };
}

describe.each([
  ['classic', classicTopic],
  ['scalable', scalableTopic],
])('on a %s topic', { timeout: LIMIT_MS }, (kind, create) => {
  it('an idle job on the standby keeps its backlog under a listed name, and check and the status name it', async () => {
    const { a, b } = stage;
    const namespace = `${TENANT}/job-${kind}`;
    const topic = await create(namespace);
    for (const side of [a, b]) await topic.subscribe(side);
    await topic.send(b, numbered('old', 5));
    expect(await takeOnce(topic, b, 5)).toHaveLength(5);
    await waitFor('the job has finished its run', async () => (await topic.backlog(b)) === 0);
    await rest(b.broker, 'PUT', `namespaces/${namespace}/unload`);
    const owed = numbered('m', 100);
    await topic.send(a, owed);

    const isthmus = await start(topic);
    const resync = `resync ${topic.name} ${BILLING} --from a --to b`;
    const application = await topic.consumer(a);
    expect(await application.take(100)).toEqual(expect.arrayContaining(owed));
    // The problem shows after a minute. A mirror would have got two rounds of acknowledgements by then.
    const isNamed = ({ problems = [] }: StatusDocument) =>
      problems.some(({ command }) => command?.join(' ') === resync);
    await isthmus.until('the status names the subscription', isNamed, 180_000);
    await application.close();
    expect((await isthmus.call('check')).output).toContain(`isthmus ${resync}`);
    await isthmus.stop();
    expect(await takeOnce(topic, b, 100)).toEqual(owed.toSorted());
  });

  it('a subscription that the standby lacks is created, and is synced without a command', async () => {
    const { a, b } = stage;
    const topic = await create(`${TENANT}/new-${kind}`);
    await topic.subscribe(a);
    await topic.send(a, numbered('m', 20));
    const isthmus = await start(topic);
    await isthmus.until('the standby is a mirror', hasState('mirror'), 120_000);
    await untilSameBacklog(topic, 20);
    const application = await topic.consumer(a);
    expect(new Set(await application.take(20)).size).toBe(20);
    await waitFor('the mirror has followed', async () => (await topic.backlog(b)) === 0);
    await application.close();
    expect((await isthmus.status()).problems).toEqual([]);
  });

  it('an installation of 0.12.0 is upgraded under traffic without a command or an alarm, and a failover repeats no more', async () => {
    const { a, b } = stage;
    const topic = await create(`${TENANT}/upgrade-${kind}`);
    // 0.12.0 takes this subscription over. Only its stored role lets today's program go on with it.
    for (const side of [a, b]) await topic.subscribe(side);
    const old = await start(topic, await installRelease('159466fc'));
    /** Resolves when the mirror has no processed message left, so that a failover would repeat none. */
    const untilNoRepeat = async (isthmus: ReplicatorProcess) => {
      await waitFor('the mirror has followed', async () => (await topic.backlog(b)) === 0, 150_000);
      const isReady = (status: StatusDocument) =>
        linesOf(status).some(({ state, repeats }) => state === 'mirror' && repeats === 0);
      expect((await isthmus.until('a failover would repeat nothing', isReady, 120_000)).problems).toEqual([]);
    };
    const before = await startTraffic(topic, 'before');
    await old.until('the standby is a mirror', hasState('mirror'), 120_000);
    await before.stop();
    await untilNoRepeat(old);
    await before.leave();

    const during = await startTraffic(topic, 'during');
    await waitFor('the traffic runs', () => during.processed.length > 0);
    await old.stop();
    const today = await start(topic);
    const alarms = new Set<string>();
    // A problem of syncing shows only after a minute.
    for (const endMs = Date.now() + 75_000; Date.now() < endMs; await sleep(1_000)) {
      const status = await today.status();
      for (const { code, cause } of status.problems ?? []) alarms.add(`${code}: ${cause}`);
      for (const { state = 'mirror', failure } of linesOf(status)) if (state === 'stopped') alarms.add(`${failure}`);
    }
    await during.stop();
    await untilNoRepeat(today);
    await during.leave();
    expect([...alarms]).toEqual([]);
    expect(today.log).not.toContain('waits for a decision');
    for (const { sent, processed } of [before, during]) expect(processed.toSorted()).toEqual(sent.toSorted());

    const open = numbered('open', 20);
    await topic.send(a, open);
    await untilSameBacklog(topic, open.length);
    await today.kill();
    expect(await today.call('switch', '--all', '--lost', 'a', '--to', 'b')).toMatchObject({ code: 0 });
    expect(await takeOnce(topic, b, open.length)).toEqual(open.toSorted());
  });
});
