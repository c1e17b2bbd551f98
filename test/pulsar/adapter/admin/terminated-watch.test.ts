/** Tests how a segment is found that is active in the layout, but accepts no messages. */
import { expect, it } from 'vitest';
import { sharedAbortController } from '../../../../src/platform/index.js';
import { TerminatedWatch } from '../../../../src/pulsar/adapter/admin/terminated-watch.js';
import { PulsarConnection } from '../../../../src/pulsar/adapter/connection/index.js';
import { ADDRESSES, onModel } from '../../../world/on-model.js';

type Answer = readonly number[] | 'down';

/** Returns the waits of a watch until it has resolved, or until the answers have run out. */
async function watchWith(answers: Answer[], otherTopics = 0) {
  const waits: number[] = [];
  const { signal } = sharedAbortController();
  let sleeps = 0;
  const sleep = async (ms: number) => {
    if (sleeps++ < otherTopics) await new Promise(() => undefined);
    if (answers.length === 0) throw new Error('no more answers');
    waits.push(ms);
  };
  const terminatedSegments = async () => {
    const value = answers.shift() ?? [];
    return value === 'down' ? ({ type: 'unavailable', reason: 'down' } as const) : ({ type: 'ok', value } as const);
  };
  const watch = new TerminatedWatch({ terminatedSegments }, { now: () => 0, sleep }, () => undefined);
  for (let i = 0; i < otherTopics; i++) void watch.untilTerminated(`t/n/${i}`, signal);
  const isFound = await watch.untilTerminated('t/n/x', signal).then(
    () => true,
    () => false,
  );
  return { isFound, waits };
}

it('a segment that is terminated in two answers in a row is found', async () => {
  expect(await watchWith([[], [13], [13]])).toEqual({ isFound: true, waits: [15_000, 15_000, 15_000] });
});

it('segments that layout changes terminate for a moment are not found', async () => {
  expect((await watchWith([[13], [14], [], [14], 'down', [14]])).isFound).toBe(false);
});

it('with many topics, each is polled at least every five minutes, and sooner after a suspicion', async () => {
  expect((await watchWith([[], [13], [13]], 999)).waits).toEqual([300_000, 300_000, 15_000]);
});

it.each(['reader', 'producer'])(
  'among 1,000 topics, a segment is found without a poll if a %s of another process meets its end',
  (who) =>
    onModel(async (broker) => {
      const urls = { name: 'a', serviceUrls: [ADDRESSES.serviceUrl], adminUrls: [ADDRESSES.adminUrl] };
      const leader = new PulsarConnection(urls);
      const other = new PulsarConnection(urls);
      for (const namespace of ['t/n', leader.stateNamespace]) broker.disk.namespaces.set(namespace, {});
      broker.createTopic(leader.stateTopic);
      broker.controller.create('t/n/x', 1);
      await Promise.all([leader.state.membersOf(), other.state.membersOf()]);
      const watch = (topic: string) => leader.terminated.untilTerminated(topic, new AbortController().signal);
      for (let i = 0; i < 999; i++) void watch(`t/n/${i}`);
      let isFound = false;
      void watch('topic://t/n/x').then(() => (isFound = true));

      const topic = 'segment://t/n/x/0000-ffff-0';
      const ignore = () => undefined;
      const events = { onEntry: ignore, onClosed: ignore, onReceipt: ignore, onSendError: ignore };
      if (who === 'reader') await other.client.subscribe({ topic, subscription: 's', durable: true }, events);
      broker.topic(topic)?.terminate();
      if (who === 'producer') await other.client.openProducer({ topic }, events);
      await new Promise((resolve) => setTimeout(resolve, 35_000));
      expect(isFound).toBe(true);
    }),
);
