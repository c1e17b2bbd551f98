/** The traits of producers and consumers. */
import type { Lab } from './lab.js';

export const CLIENT_TRAITS: Readonly<Record<string, (lab: Lab) => Promise<void>>> = {
  async 'a name or an exclusive subscription has one client'(lab) {
    await lab.create(['s']);
    const missing = `segment://${lab.topic}/0000-ffff-7`;
    for (const when of ['first', 'second']) {
      lab.see(`${when} producer`, (await lab.producer({ name: 'p' })).events);
      lab.see(`${when} consumer`, (await lab.consumer({ subscription: 's', durable: true })).events);
    }
    lab.see('a shared consumer', (await lab.consumer({ subscription: 's', durable: true, isShared: true })).events);
    lab.see('a producer of a missing segment', (await lab.producer({ topic: missing })).events);
    lab.see(
      'a consumer of a missing segment',
      (await lab.consumer({ subscription: 's', durable: true }, missing)).events,
    );
  },

  async 'each holder of exclusive access gets a higher epoch'(lab) {
    await lab.create();
    const topic = `persistent://${lab.namespace}/lock`;
    await lab.rest('PUT', `persistent/${lab.namespace}/lock`);
    await lab.rest('PUT', `persistent/${lab.namespace}/lock/subscription/keep`);
    const first = await lab.producer({ topic, access: 'waitForExclusive' });
    const second = await lab.producer({ topic, access: 'waitForExclusive' });
    lab.see('exclusive', (await lab.producer({ topic, access: 'exclusive' })).events);
    lab.see('shared', (await lab.producer({ topic })).events);
    await first.close();
    await lab.until('the second holder', () => second.events.length > 1);
    await lab.reload();
    lab.see('holders', [first.events, second.events]);
    lab.see('an old epoch', (await lab.producer({ topic, access: 'exclusive', topicEpoch: 0n })).events);
    lab.see('the last epoch', (await lab.producer({ topic, access: 'exclusive', topicEpoch: 1n })).events);
  },

  async 'a producer with fencing displaces the others until an unload'(lab) {
    await lab.create(['s']);
    const fence = await lab.producer({ name: 'fence', access: 'exclusiveWithFencing' });
    const { publishers, producers = publishers } = (await lab.rest('GET', `${lab.path}/segments/0/stats`)).json;
    lab.see(
      'listed',
      producers.map(({ producerName, accessMode }: Record<string, string>) => `${producerName} ${accessMode}`),
    );
    lab.see('another producer', (await lab.producer()).events);
    await lab.reload();
    lab.see('after an unload', [fence.events, (await lab.producer()).events]);
  },

  async 'a partitioned topic shows its ledgers and cursors'(lab) {
    await lab.create();
    const path = `persistent/${lab.namespace}/c`;
    const [topic, first] = [`persistent://${lab.namespace}/c-partition-0`, `${path}-partition-0`];
    lab.see('missing', (await lab.rest('GET', `${path}/partitions`)).status);
    for (const when of ['first', 'second'])
      lab.see(`${when} creation`, (await lab.rest('PUT', `${path}/partitions`, 2)).status);
    const consumer = await lab.consumer({ subscription: 's', durable: true }, topic);
    const { send } = await lab.producer({ topic });
    const positions = [await send('one'), await send('two'), await send('three')];
    await consumer.ack('individual', positions[1]);
    const { ledgers, lastConfirmedEntry, cursors } = (await lab.rest('GET', `${first}/internalStats`)).json;
    const seen = [
      ledgers[0].entries,
      lastConfirmedEntry,
      cursors.s.markDeletePosition,
      cursors.s.individuallyDeletedMessages,
    ];
    lab.see('internal statistics', seen.join(' ').replaceAll(`${positions[0]?.ledgerId}:`, 'A:'));
    const { metadata, partitions } = (await lab.rest('GET', `${path}/partitioned-stats?perPartition=true`)).json;
    lab.see('statistics', [
      metadata.partitions,
      Object.keys(partitions).length,
      partitions[topic].subscriptions.s.msgBacklog,
    ]);
    for (const query of ['', '?force=true', '']) {
      lab.see(`deletion with "${query}"`, (await lab.rest('DELETE', `${first}/subscription/s${query}`)).status);
    }
  },

  async 'deduplication goes by the name of the producer'(lab) {
    await lab.create(['s'], { deduplication: true });
    const first = await lab.producer({ name: 'p' });
    lab.see('stored', lab.show(await first.send('one', { sequenceId: 5n })));
    await first.close();
    const second = await lab.producer({ name: 'p' });
    lab.see('the next producer', [...second.events, lab.show(await second.send('two', { sequenceId: 5n }))]);
    lab.see('a marker', lab.show(await second.send('', { sequenceId: 9n })));
    await second.close();
    lab.see('after the marker', (await lab.producer({ name: 'p' })).events);
    await lab.reload();
    for (const name of ['p', 'author']) lab.see(`${name} after a load`, (await lab.producer({ name })).events);
    await (await lab.producer({ name: 'late' })).send('old', { sequenceId: 2n });
    await lab.reload();
    lab.see('author after a lower id and a load', (await lab.producer({ name: 'author' })).events);
  },
};
