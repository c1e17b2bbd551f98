/** The traits of Pulsar's own replicator, between `a` with Pulsar 5.0.1 and `b` with 4.0.8. */

import { parseEntry } from '../../../src/modules/entry/index.js';
import type { EntryPosition } from '../../../src/pulsar/adapter/index.js';
import { SOURCE_POSITION } from '../broker/entries.js';
import { FIRST, Lab, type Site } from './lab.js';

/** One cluster of a pair, with a classic topic that has the subscription `s`. */
class Side {
  readonly path: string;
  readonly topic: string;

  constructor(
    readonly name: string,
    readonly lab: Lab,
  ) {
    this.path = `persistent/${lab.namespace}/c`;
    this.topic = `persistent://${lab.namespace}/c`;
  }

  async create(clusters: readonly string[]): Promise<void> {
    const { lab, path } = this;
    await lab.rest('PUT', `namespaces/${lab.namespace}`, { replication_clusters: [this.name] });
    await lab.rest('POST', `namespaces/${lab.namespace}/retention`, {
      retentionTimeInMinutes: 60,
      retentionSizeInMB: 10,
    });
    await lab.rest('PUT', path);
    await lab.rest('PUT', `${path}/subscription/s`);
    await this.replicateTo(clusters);
  }

  async replicateTo(clusters: readonly string[]): Promise<void> {
    await this.lab.rest('POST', `namespaces/${this.lab.namespace}/replication`, [this.name, ...clusters]);
    await this.lab.until('the replicators', async () => (await this.replicators()).length === clusters.length);
  }

  async statistics() {
    return (await this.lab.rest('GET', `${this.path}/stats`)).json;
  }

  async cursors() {
    return (await this.lab.rest('GET', `${this.path}/internalStats`)).json.cursors;
  }

  async replicators(): Promise<string[]> {
    const { replication } = await this.statistics();
    return Object.entries<{ replicationBacklog: number; connected: boolean }>(replication).flatMap(([name, one]) =>
      name === this.name ? [] : `${name}: backlog ${one.replicationBacklog}, connected ${one.connected}`,
    );
  }

  async untilCopied(): Promise<void> {
    const isDone = (line: string) => line.endsWith('backlog 0, connected true');
    await this.lab.until('the copies', async () => (await this.replicators()).every(isDone));
  }

  /** All that a reader gets, as lines and positions. `originals` gives names to the source positions. */
  async read(originals: Readonly<Record<string, EntryPosition | undefined>> = {}) {
    const names = new Map(Object.entries(originals).map(([name, at]) => [`${at?.ledgerId}:${at?.entryId}`, name]));
    const [lines, positions]: [string[], EntryPosition[]] = [[], []];
    const opened = await this.lab.client.subscribe(
      { topic: this.topic, subscription: 'reader', durable: false, from: FIRST },
      {
        onClosed: () => undefined,
        onEntry({ ledgerId, entryId, bytes }) {
          const { partitionKey, producerName, replicatedFrom, replicateTo, properties } = parseEntry(bytes).metadata;
          const stamps = properties.map(([name, value]) => (name === SOURCE_POSITION && names.get(value)) || value);
          lines.push(`${partitionKey} by ${producerName} from ${replicatedFrom} to [${replicateTo}] with [${stamps}]`);
          positions.push({ ledgerId, entryId });
        },
      },
    );
    if (opened.type !== 'subscribed') throw new Error('the reader is refused');
    opened.consumer.flow(100);
    await this.lab.pause();
    await opened.consumer.close();
    return { lines, positions };
  }
}

function ofPair(script: (a: Side, b: Side, lab: Lab) => Promise<void>): (lab: Lab) => Promise<void> {
  return async (lab) => {
    const other = new Lab(lab.site.peer as Site, lab.namespace);
    await script(new Side('a', lab), new Side('b', other), lab).finally(() => other.client.close());
  };
}

export const REPLICATION_TRAITS: Readonly<Record<string, (lab: Lab) => Promise<void>>> = {
  'the replicator stamps its copies, and leaves out what a producer excludes': ofPair(async (a, b, lab) => {
    await b.create([]);
    await a.create(['b']);
    await b.replicateTo(['a']);
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      const { send, close } = await from.lab.producer({ topic: from.topic });
      const originals = {
        plain: await send('x', { key: 'plain' }),
        local: await send('x', { key: 'local', replicateTo: ['__local__'] }),
        listed: await send('x', { key: 'listed', replicateTo: [to.name] }),
        stale: await send('x', { key: 'stale', properties: [[SOURCE_POSITION, '9999:9']] }),
      };
      await close();
      await from.untilCopied();
      await to.untilCopied();
      const { lines } = await to.read(originals);
      lab.see(
        `on ${to.name}`,
        lines.filter((line) => line.includes(`from ${from.name}`)),
      );
      const { subscriptions, publishers } = await to.statistics();
      lab.see('listed', [Object.keys(subscriptions), publishers, Object.keys(await to.cursors()).sort()]);
      const subscription = `pulsar.repl.${from.name}`;
      lab.see('a consumer of its cursor', (await to.lab.consumer({ subscription, durable: true }, to.topic)).events);
    }
  }),

  'the replicator begins at the end, and a cleared backlog leaves no sign': ofPair(async (a, b, lab) => {
    await a.create([]);
    await b.create([]);
    const { send } = await lab.producer({ topic: a.topic });
    const blocker = await b.lab.producer({ topic: b.topic, access: 'exclusive' });
    await send('x', { key: 'before' });
    await a.replicateTo(['b']);
    await send('x', { key: 'cleared' });
    lab.see('while it is refused', await a.replicators());
    lab.see('cleared', (await lab.rest('POST', `${a.path}/subscription/pulsar.repl.b/skip_all`)).status);
    const after = await send('x', { key: 'after' });
    await blocker.close();
    await a.untilCopied();
    lab.see('on b', (await b.read({ after })).lines);
    await a.replicateTo([]);
    await lab.pause();
    lab.see('the cursors without replication', Object.keys(await a.cursors()));
  }),

  'a replicated subscription carries only what is acknowledged without a gap': ofPair(async (a, b, lab) => {
    await b.create([]);
    await a.create(['b']);
    await b.replicateTo(['a']);
    await Promise.all([a.untilCopied(), b.untilCopied()]);
    await lab.rest('POST', `${a.path}/subscription/s/replicatedSubscriptionStatus`, true);
    const consumer = await lab.consumer({ subscription: 's', durable: true, isShared: true }, a.topic);
    consumer.flow(100);
    const { send } = await lab.producer({ topic: a.topic });
    for (const key of ['first', 'open', 'third']) {
      const position = await send('x', { key });
      await lab.pause(5_000);
      if (key !== 'open') await consumer.ack('individual', position);
    }
    await lab.pause(5_000);
    const { lines, positions } = await b.read();
    const [first, , third] = positions;
    lab.see('a reader on b', [
      lines.length,
      'markers between them',
      Number(third?.entryId) - Number(first?.entryId) > 2,
    ]);
    const standby = await b.lab.consumer({ subscription: 's', durable: true }, b.topic);
    standby.flow(100);
    await lab.pause();
    lab.see('messages on b', standby.events.length - 1);
    const { replicated, msgOutCounter, totalMsgExpired } = (await a.statistics()).subscriptions.s;
    lab.see('statistics', { replicated, msgOutCounter, totalMsgExpired });
  }),

  'a full quota stops the replicator, whose backlog then stops the producers': ofPair(async (a, b, lab) => {
    await b.create([]);
    await a.create(['b']);
    await lab.rest('DELETE', `${a.path}/subscription/s`);
    const quota = { limitSize: 1, limitTime: -1, policy: 'producer_request_hold' };
    const { send, events } = await lab.producer({ topic: a.topic });
    await send('x');
    await a.untilCopied();
    await b.lab.rest('POST', `namespaces/${lab.namespace}/backlogQuota`, quota);
    await lab.until('the check on b', async () => (await a.replicators()).join().endsWith('false'));
    await send('x');
    await lab.rest('POST', `namespaces/${lab.namespace}/backlogQuota`, quota);
    await lab.until('the check on a', () => events.length > 1);
    lab.see('blocked', [await a.replicators(), (await lab.producer({ topic: a.topic })).events]);
    await b.lab.rest('DELETE', `${b.path}/subscription/s`);
    await a.untilCopied();
    await lab.pause();
    lab.see('without the subscription on b', (await lab.producer({ topic: a.topic })).events);
  }),

  'both versions keep the properties and ranges of a subscription': ofPair(async (a, b, lab) => {
    for (const side of [a, b]) {
      await side.create([]);
      const put = async (name: string, body: object) =>
        (await side.lab.rest('PUT', `${side.path}/subscription/${name}/properties`, body)).status;
      lab.see('put', [await put('s', { one: '1' }), await put('s', { two: '2' }), await put('missing', {})]);
      const consumer = await side.lab.consumer({ subscription: 's', durable: true }, side.topic);
      const { send } = await side.lab.producer({ topic: side.topic });
      const positions = [await send('x'), await send('x'), await send('x'), await send('x'), await send('x')];
      for (const i of [1, 2, 4]) await consumer.ack('individual', positions[i]);
      await lab.pause();
      await side.lab.rest('PUT', `${side.path}/unload`);
      const { subscriptionProperties, msgBacklog, msgOutCounter } = (await side.statistics()).subscriptions.s;
      const ranges = (await side.cursors()).s.individuallyDeletedMessages.replaceAll(
        `${positions[0]?.ledgerId}:`,
        'A:',
      );
      lab.see(`after an unload on ${side.name}`, [subscriptionProperties, msgBacklog, msgOutCounter, ranges]);
      lab.see('not partitioned', (await side.lab.rest('GET', `${side.path}/partitioned-internalStats`)).status);
    }
  }),
};
