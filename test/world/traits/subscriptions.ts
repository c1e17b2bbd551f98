/** The traits of the subscriptions of classic topics: their counters, and what operators and policies do to them. */
import { Classic, onBothVersions } from './classic.js';
import { FIRST, Lab } from './lab.js';

const idOf = ({ ledgerId, entryId } = FIRST, further = 0) => ({
  ledgerId: Number(ledgerId),
  entryId: Number(entryId) + further,
});

/** Returns a function that observes the counters of a subscription, and which of its times have changed since the last call. */
function watch(topic: Classic, name: string): (when: string) => Promise<void> {
  const times = new Map<string, number>();
  const change = (key: string, atMs: number) => {
    const word = atMs === times.get(key) ? 'same' : 'new';
    times.set(key, atMs);
    return `${key} ${atMs === 0 ? 0 : word}`;
  };
  return async (when) => {
    await topic.lab.pause(1_000);
    const one = (await topic.get('stats')).subscriptions[name];
    const { markDeletePosition, readPosition } = (await topic.get('internalStats')).cursors[name];
    const consumers: { msgOutCounter: number; lastAckedTimestamp: number }[] = one.consumers;
    const facts = [
      topic.lettered(`cursor ${markDeletePosition}, read ${readPosition}`),
      `backlog ${one.msgBacklog}, out ${one.msgOutCounter}, expired ${one.totalMsgExpired}`,
      change('advanced', one.lastMarkDeleteAdvancedTimestamp),
      change('flow', one.lastConsumedFlowTimestamp),
      change('acked', one.lastAckedTimestamp),
      ...consumers.map((its) => `consumer: out ${its.msgOutCounter}, ${change('its ack', its.lastAckedTimestamp)}`),
    ];
    topic.lab.see(when, facts.join(', '));
  };
}

function counters(isShared: boolean) {
  return onBothVersions(async (topic, lab) => {
    await topic.create('s', 'keep');
    const look = watch(topic, 's');
    const positions = await topic.write(12);
    const lookAtTopic = async () => {
      const { entriesAddedCounter, ledgers } = await topic.get('internalStats');
      const newest = topic.lettered(`${ledgers.at(-1).ledgerId}:0`);
      lab.see('the topic', [(await topic.get('stats')).msgInCounter, entriesAddedCounter, newest]);
    };
    await lookAtTopic();
    const first = await topic.take('s', 6, isShared);
    await look('delivered');
    await first.ack('individual', positions[2]);
    await look('acknowledged after a gap');
    await first.ack('individual', positions[0]);
    await look('acknowledged the first');
    await topic.call('POST', 'subscription/s/skip/2');
    await look('skipped 2');
    await first.close();
    await look('the consumer has left');
    const second = await topic.take('s', 0, isShared);
    await look('a consumer without permits');
    await second.ack('individual', positions[4]);
    await look('acknowledged without a delivery');
    second.flow(2);
    await lab.until('the entries', () => second.events.length > 2);
    await topic.call('POST', 'subscription/s/skip_all');
    await look('cleared');
    await second.ack('individual', positions[5]);
    await look('acknowledged a cleared entry');
    await topic.call('POST', 'subscription/s/resetcursor', idOf(positions[3]));
    await look('reset backwards');
    await topic.call('POST', 'subscription/s/resetcursor', idOf(positions[8]));
    await look('reset forwards');
    await topic.reload();
    await look('loaded');
    await lookAtTopic();
    await topic.reload();
    await lookAtTopic();
  });
}

export const SUBSCRIPTION_TRAITS: Readonly<Record<string, (lab: Lab) => Promise<void>>> = {
  'the counters of an exclusive subscription ignore operators, and begin anew at a load': counters(false),
  'the counters of a shared subscription ignore operators, and begin anew at a load': counters(true),

  'the time of the newest ledger changes with a load, and not with a write': onBothVersions(async (topic, lab) => {
    await topic.create('s');
    const began = async () => (await topic.get('internalStats')).lastLedgerCreatedTimestamp;
    const first = await began();
    await topic.write(3);
    await lab.pause();
    const written = await began();
    await topic.reload();
    lab.see('its type, and whether it stays', [typeof first, written === first, (await began()) === first]);
  }),

  'only a new subscription has a new creation time, and the statistics show when to ask for it': onBothVersions(
    async (topic, lab) => {
      const times = async () => [
        (await topic.get('internal-info')).cursors['s+1'].creationDate,
        (await topic.get('internalStats')).cursors['s+1'].lastLedgerSwitchTimestamp,
      ];
      const subscribe = () => topic.call('PUT', 'subscription/s%201');
      await topic.create('s');
      await subscribe();
      let before = await times();
      const after = async (what: string, step: () => Promise<unknown>) => {
        await lab.pause();
        await step();
        const now = await times();
        lab.see(what, [typeof now[0], now[0] === before[0], now[1] === before[1]]);
        before = now;
      };
      await after('a cleared backlog', () =>
        topic.write(3).then(() => topic.call('POST', 'subscription/s%201/skip_all')),
      );
      await after('a load', () => topic.reload());
      await after('a deletion', () => topic.call('DELETE', 'subscription/s%201').then(subscribe));
    },
  ),

  'the counters show an expiry, and no eviction': onBothVersions(async (topic, lab) => {
    await topic.create('s');
    const look = watch(topic, 's');
    await topic.write(3);
    await topic.setPolicy('backlogQuota', { limitSize: 1, limitTime: -1, policy: 'consumer_backlog_eviction' });
    await lab.until('the eviction', async () => (await topic.backlog('s')) !== 3);
    await look('evicted');
    await topic.setPolicy('backlogQuota', { limitSize: 1e6, limitTime: -1, policy: 'consumer_backlog_eviction' });
    await topic.write(4);
    await lab.pause();
    await topic.setPolicy('messageTTL', 1);
    await lab.until('the expiry', async () => (await topic.backlog('s')) === 0);
    await look('expired');
  }),

  async 'the statistics of a segment lack the counters of a subscription'(lab) {
    await lab.create(['s']);
    const [first] = await lab.write('one');
    const consumer = await lab.consumer({ subscription: 's', durable: true });
    const look = async (when: string) => {
      await lab.pause();
      const { s } = (await lab.rest('GET', `${lab.path}/segments/0/stats`)).json.subscriptions;
      const counters = [s.msgOutCounter, s.totalMsgExpired, s.lastMarkDeleteAdvancedTimestamp];
      lab.see(when, [...counters, Date.parse(s.consumers[0].lastAckedTime) > 0]);
    };
    consumer.flow(1);
    await look('delivered');
    await consumer.ack('individual', first);
    await look('acknowledged');
  },

  'a shared subscription delivers a delayed entry at its time': onBothVersions(async (topic, lab) => {
    await topic.create('s');
    const consumer = await topic.take('s', 0, true);
    const { send } = await lab.producer({ topic: topic.topic });
    consumer.flow(10);
    await send('delayed', { deliverAtMs: Date.now() + 30_000 });
    await send('plain');
    await lab.until('the plain entry', () => consumer.events.length > 1);
    await watch(topic, 's')('before its time');
    await lab.until('the delayed entry', () => consumer.events.length > 2);
    lab.see('entries', consumer.events);
  }),

  'the other consumers get the entries of one that leaves': onBothVersions(async (topic, lab) => {
    await topic.create('s');
    const positions = await topic.write(4);
    const leaving = await topic.take('s', 3, true);
    const staying = await topic.take('s', 1, true);
    await leaving.ack('individual', positions[1]);
    await leaving.close();
    staying.flow(10);
    await lab.pause();
    lab.see('entries', staying.events);
    await watch(topic, 's')('afterwards');
  }),

  'the right to consume creates a subscription at a position, with properties': onBothVersions(async (topic, lab) => {
    await topic.create('keep');
    for (const role of ['consume', 'produce']) await topic.setPolicy(`permissions/${role}`, [role]);
    const as = (role: string) =>
      new Classic(new Lab(lab.site, lab.namespace, () => lab.site.token?.(role, 3_600) ?? ''));
    const user = as('consume');
    const old = await topic.write(3);
    await topic.reload();
    const young = await topic.write(3);
    const starts = {
      ...{ earliest: { ledgerId: -1, entryId: -1 }, deleted: idOf(FIRST), first: idOf(old[0]), second: idOf(old[1]) },
      ...{ afterLedger: idOf(old[2], 1), beforeLedger: idOf(young[0], -1), nextLedger: idOf(young[0]) },
      ...{ last: idOf(young[2]), afterLast: idOf(young[2], 1), farAfterLast: idOf(young[2], 9) },
      excluded: { ...idOf(old[1]), excluded: true },
    };
    for (const [name, start] of Object.entries(starts)) {
      const status = await user.call('PUT', `subscription/${name}`, { ...start, properties: { role: name } });
      await watch(topic, name)(`${name} ${status}`);
    }
    lab.see('again', await user.call('PUT', 'subscription/second', { ...starts.last, properties: { role: 'other' } }));
    lab.see('a reserved key', await user.call('PUT', 'subscription/second/properties', { '#pulsar.internal.x': '1' }));
    await (await topic.take('second', 1)).close();
    await topic.reload();
    lab.see('after a consumer and a load', await user.get('subscription/second/properties'));
    for (const one of [as('produce'), user]) {
      lab.see('create, properties, skip, clear, reset, delete', [
        await one.call('PUT', 'subscription/new', starts.first),
        await one.call('PUT', 'subscription/first/properties', { role: 'x' }),
        await one.call('POST', 'subscription/first/skip/1'),
        await one.call('POST', 'subscription/first/skip_all'),
        await one.call('POST', 'subscription/first/resetcursor', starts.first),
        await one.call('DELETE', 'subscription/first'),
      ]);
      await one.lab.client.close();
    }
    await topic.call('POST', 'subscription/second/skip_all');
    await topic.call('POST', 'subscription/second/resetcursor', starts.first);
    await topic.reload();
    lab.see('after a clear and a reset', (await topic.get('stats')).subscriptions.second.subscriptionProperties);
  }),

  'an expiry spares a replicated subscription, and one with brief consumers': onBothVersions(async (topic, lab) => {
    await topic.create('replicated', 'touched', 'labelled');
    await topic.call('POST', 'subscription/replicated/replicatedSubscriptionStatus', true);
    await topic.call('PUT', 'subscription/idle');
    await topic.setPolicy('subscriptionExpirationTime', 1);
    await lab.until('the expiry', async () => {
      await (await topic.take('touched', 0)).close();
      await topic.call('PUT', 'subscription/labelled/properties', { at: String(Date.now()) });
      await lab.pause(5_000);
      return (await topic.backlog('idle')) === undefined;
    });
    await lab.pause();
    lab.see('left', Object.keys((await topic.get('stats')).subscriptions).sort());
  }),

  'the deletion of a subscription frees its ledgers at once': onBothVersions(async (topic, lab) => {
    lab.see('the ledgers of a missing topic', await topic.call('GET', 'internal-info'));
    await topic.create('s');
    await topic.write(3);
    const writtenAtMs = Date.now();
    await topic.reload();
    await topic.write(1);
    const ledgers: { timestamp: number }[] = (await topic.get('internal-info')).ledgers;
    lab.see(
      'closed after the writes',
      ledgers.map(({ timestamp }) => timestamp && timestamp >= writtenAtMs),
    );
    lab.see('before', (await topic.get('internalStats')).ledgers.length);
    await topic.call('DELETE', 'subscription/s');
    await lab.pause(1_000);
    lab.see('after', (await topic.get('internalStats')).ledgers.length);
    await topic.take('t/n f*~', 0);
    lab.see('the name of a cursor', Object.keys((await topic.get('internalStats')).cursors));
  }),

  'a subscription is deleted on all partitions, also if one lacks it': onBothVersions(async (topic, lab) => {
    await topic.call('PUT', 'partitions', 2);
    for (const path of ['0/subscription/both', '1/subscription/both', '1/subscription/one'])
      await lab.rest('PUT', `${topic.path}-partition-${path}`);
    for (const name of ['both', 'one', 'none']) lab.see(name, await topic.call('DELETE', `subscription/${name}`));
    await lab.pause();
    lab.see('left', await topic.get('subscriptions'));
  }),

  'an idle partition is deleted, and statistics leave it out': onBothVersions(async (topic, lab) => {
    await topic.call('PUT', 'partitions', 2);
    await lab.consumer({ subscription: 's', durable: true }, `${topic.topic}-partition-0`);
    const listed = async (below: string) => {
      const { metadata, partitions } = await topic.get(below);
      return `${Object.keys(partitions).length} of ${metadata.partitions}`;
    };
    lab.see('at first', await listed('partitioned-internalStats'));
    await lab.until('the deletion', async () => {
      await lab.pause(5_000);
      return (await listed('partitioned-internalStats')) === '1 of 2';
    });
    lab.see('later', await listed('partitioned-stats'));
    lab.see('asked directly', (await lab.rest('GET', `${topic.path}-partition-1/stats`)).status);
  }),
};
