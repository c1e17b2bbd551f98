/** What a process that does not lead reports while the destination is down. */
import type { RemoteTopic } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { describe, expect, it } from 'vitest';
import { upTo } from '../../../support/storage.js';
import { consumed, produce, virtualClusters } from './virtual-clusters.js';

type Outage = 'refuses' | 'hangs';

/** East has a leader for `orders`. During an outage, no process can read a layout of west, or write to it. */
async function replicating(topics = ['orders']) {
  const { open, supervise, advance } = virtualClusters();
  const storage = memoryStorage();
  const inner = memoryStorage();
  const link: { outage?: Outage | undefined; reads: number } = { reads: 0 };
  async function reach(): Promise<void> {
    if (link.outage === 'refuses') throw new Error('connection refused');
    if (link.outage === 'hangs') await new Promise(() => undefined);
  }
  const update: typeof inner.update = async (keys, decide) => {
    if (link.outage !== undefined) throw new Error('connection refused');
    return inner.update(keys, decide);
  };
  const east = await open('east', storage);
  const broker = await open('west', { ...inner, update });
  for (const topic of [...topics, 'invoices']) for (const one of [east, broker]) await one.createTopic(topic);
  const west = {
    openTopic: (name: string) => ({
      remote(from: string): RemoteTopic {
        const remote = broker.openTopic(name).remote(from);
        async function* layouts(signal: AbortSignal) {
          link.reads++;
          await reach();
          yield* remote.layouts(signal);
        }
        return { ...remote, layouts };
      },
    }),
  };
  const selecting = (names: readonly string[]) => ({ topics: Object.fromEntries(names.map((name) => [name, {}])) });
  const lead = async () => {
    const leader = supervise(east, west, selecting(topics));
    await advance(5);
    return leader;
  };
  const follow = async (options: object, names = topics) =>
    supervise(await open('east', storage), west, { ...options, ...selecting(names) });
  /** Returns the codes of all problems that a process has within the next seconds. */
  async function heard({ problems }: { problems(): readonly string[] }, seconds: number) {
    const codes = new Set<string>();
    for (const _ of upTo(seconds / 5)) {
      await advance(5);
      for (const code of problems()) codes.add(code);
    }
    return [...codes];
  }
  return { east, broker, link, lead, follow, heard, advance };
}

describe.each([{}, { sleepAfterMs: 10_000 }])('a process that does not lead, with the options %j', (options) => {
  it.each<[Outage, string]>([
    ['refuses', 'west cannot be used: connection refused'],
    ['hangs', 'west has not answered within 8 s'],
  ])('names a destination that %s, and never calls the topic unattended', async (outage, cause) => {
    const { east, broker, link, lead, follow, heard } = await replicating();
    await lead();
    const follower = await follow(options);
    link.outage = outage;
    await produce(east, 0, 10);
    expect(await heard(follower, 180)).not.toContain('topicUnattended');
    const place = { topic: 'orders', from: 'east', to: 'west' };
    expect(follower.supervisor.health().problems[0]).toMatchObject({ code: 'directionBlocked', place, cause });
    link.outage = undefined;
    expect(await heard(follower, 120)).not.toContain('topicUnattended');
    expect([follower.problems(), await consumed(broker)]).toEqual([[], upTo(10)]);
  });

  it('does not call a topic unattended whose leader has started during the outage', async () => {
    const { east, link, lead, follow, heard } = await replicating();
    link.outage = 'refuses';
    await produce(east, 0, 10);
    await lead();
    const follower = await follow(options);
    expect(await heard(follower, 180)).not.toContain('topicUnattended');
    expect(follower.problems()).toContain('directionBlocked');
  });

  it('reports a topic that no leader has begun to replicate, also during an outage', async () => {
    const { east, link, lead, follow, heard } = await replicating();
    await lead();
    link.outage = 'refuses';
    await produce(east, 0, 3, 'invoices');
    expect(await heard(await follow(options, ['invoices']), 90)).toContain('topicUnattended');
  });

  it('reports a topic that the leader has given up as soon as the outage no longer explains its backlog', async () => {
    const { east, link, lead, follow, heard } = await replicating();
    await lead();
    await east.openTopic('invoices').source('west').backlog(0);
    await produce(east, 0, 3, 'invoices');
    link.outage = 'refuses';
    const follower = await follow(options, ['invoices']);
    expect(await heard(follower, 150)).toContain('directionBlocked');
    link.outage = undefined;
    await heard(follower, 100);
    expect(follower.problems()).toContain('topicUnattended');
    expect(follower.problems()).not.toContain('directionBlocked');
  });

  it('does not ask the destination while the leader makes progress', async () => {
    const { east, link, lead, follow, advance } = await replicating();
    await lead();
    await follow(options);
    const before = link.reads;
    for (const round of upTo(20)) {
      await produce(east, round, 1);
      await advance(5);
    }
    expect(link.reads).toBe(before);
  });
});

it('a destination that hangs is named for many topics as soon as for one', async () => {
  const topics = upTo(30).map((n) => `topic-${n}`);
  const { east, link, lead, follow, heard } = await replicating(topics);
  await lead();
  const follower = await follow({});
  link.outage = 'hangs';
  for (const topic of topics) await produce(east, 0, 1, topic);
  expect(await heard(follower, 120)).not.toContain('topicUnattended');
  expect(follower.problems().filter((code) => code === 'directionBlocked')).toHaveLength(30);
});
