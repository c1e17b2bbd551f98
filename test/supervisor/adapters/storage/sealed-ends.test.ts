/** A broker remembers where its sealed segments end, and still notices what happens to them. */
import { type BrokerStorage, type EntrySource, systemClock } from 'isthmus';
import { expect, it } from 'vitest';
import { brokerOn, drain, numbered } from '../../../support/storage.js';
import { onModel } from '../../../world/on-model.js';
import { clonable } from './virtual-clusters.js';

const NEVER = new AbortController().signal;
const SEALED_KEY = 'topic/orders/segments/0';
const wait = (seconds: number) => systemClock.sleep(seconds * 1_000, NEVER);

/** Segment 0 is sealed with two entries, which a consumer and a remote cluster have acknowledged. */
async function stageOf() {
  const first = clonable();
  let inner: BrokerStorage = first;
  const reads: string[] = [];
  const storage: BrokerStorage = {
    get(keys) {
      reads.push(...keys);
      return inner.get(keys);
    },
    read: (...call) => inner.read(...call),
    update: (...call) => inner.update(...call),
  };
  const broker = await brokerOn(storage, { remotes: [], codecs: {}, pollMs: 1_000 });
  const topic = await broker.createTopic('orders');
  const source = topic.source('west');
  const send = () => topic.producer('shop').send(numbered(0, 1));
  const catchUp = async () => {
    await drain(await topic.subscribe('app'));
    await source.acknowledge(0, { ledgerId: 0n, entryId: 1n });
  };
  await send();
  await send();
  await catchUp();
  const beforeSeal = await first.clone();
  await topic.split(0);
  const port = broker.subscriptions('orders');
  const backlogs = async () => [(await port.observe('app')).get(0)?.backlog, (await topic.backlogs('west')).get(0)];
  expect(await backlogs()).toEqual([0, 0]);
  const restore = () => {
    inner = beforeSeal;
  };
  return { broker, topic, source, port, storage, reads, send, backlogs, restore };
}
type Stage = Awaited<ReturnType<typeof stageOf>>;

/** Returns a function that tells whether `whileIdle` has ended. */
function watch(source: EntrySource): () => boolean {
  let hasEnded = false;
  const end = () => {
    hasEnded = true;
  };
  source.whileIdle?.(NEVER).then(end, end);
  return () => hasEnded;
}

it('the polls of an idle topic and its backlogs do not read the record of a sealed segment again', () =>
  onModel(async () => {
    const { source, reads, backlogs } = await stageOf();
    reads.length = 0;
    const hasEnded = watch(source);
    await wait(60);
    expect([hasEnded(), await backlogs()]).toEqual([false, [0, 0]]);
    expect(reads).toContain('topic/orders/segments/1');
    expect(reads).not.toContain(SEALED_KEY);
  }));

it.each<[string, (stage: Stage) => unknown]>([
  ['a new entry', ({ send }) => send()],
  ['a restore that undoes the seal', ({ restore }) => restore()],
  ['the removal of the subscription', ({ source }) => source.release()],
  [
    'a topic that is created again',
    ({ broker }) => broker.deleteTopic('orders').then(() => broker.createTopic('orders')),
  ],
])('%s ends the wait of an idle source', (_, happen) =>
  onModel(async () => {
    const stage = await stageOf();
    const hasEnded = watch(stage.source);
    await wait(5);
    expect(hasEnded()).toBe(false);
    await happen(stage);
    await wait(2);
    expect(hasEnded()).toBe(true);
  }),
);

it('a segment that is sealed again after a restore has its new end', () =>
  onModel(async () => {
    const { topic, source, restore, send, backlogs } = await stageOf();
    restore();
    await wait(1);
    await send();
    await topic.split(0);
    const hasEnded = watch(source);
    await wait(1);
    expect([await backlogs(), hasEnded()]).toEqual([[1, 1], true]);
  }));

it('a rewound subscription has a backlog in a sealed segment again, and a lock reads it', () =>
  onModel(async () => {
    const { port, backlogs } = await stageOf();
    await port.roles?.rewind('app');
    const visited: number[] = [];
    await (await port.lock('app')).read((segmentId) => visited.push(segmentId));
    expect([await backlogs(), visited]).toEqual([
      [2, 0],
      [0, 0],
    ]);
  }));

it('the checks for a restore see a sealed segment that has lost entries although the layout is unchanged', () =>
  onModel(async () => {
    const { storage, port, source } = await stageOf();
    await storage.update([SEALED_KEY], ([text = '']) => {
      const puts = [{ key: SEALED_KEY, value: JSON.stringify({ ...JSON.parse(text), end: 1 }) }];
      return { puts, deletes: [], appends: [], trims: [] };
    });
    expect((await port.ends()).get(0)).toEqual({ ledgerId: 0n, entryId: 0n });
    expect(await source.holds?.(0, { position: { ledgerId: 0n, entryId: 1n } })).toBe(false);
  }));
