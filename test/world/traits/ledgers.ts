/** The traits of ledgers and cursors. */
import { FIRST, type Lab } from './lab.js';

const clearBacklog = (lab: Lab) => lab.rest('POST', `${lab.path}/subscriptions/s/skip-all`);

const untilTrimmed = (lab: Lab) =>
  lab.until('trimming', async () => (await lab.rest('GET', `${lab.path}/segments/0/stats`)).json.storageSize === 0);

export const LEDGER_TRAITS: Readonly<Record<string, (lab: Lab) => Promise<void>>> = {
  async 'a reader stands before its first entry'(lab) {
    await lab.create(['s']);
    await lab.survey('empty', 's');
    const [, second] = await lab.write('one', 'two', 'three');
    await lab.survey('filled', 's', second, second && { ...second, entryId: 3n }, second && { ...second, entryId: 9n });
  },

  async 'a load begins a ledger, and a backlog keeps the old one'(lab) {
    await lab.create(['s']);
    const [first] = await lab.write('one', 'two');
    await lab.reload();
    await lab.survey('after a load', 's', first);
    const [third] = await lab.write('three');
    await lab.survey('after a write', 's', third);
  },

  async 'a topic forgets its last entry at the second load'(lab) {
    await lab.create(['s']);
    const [, last] = await lab.write('one', 'two');
    const consumer = await lab.consumer({ subscription: 's', durable: true });
    await consumer.ack('cumulative', last);
    await lab.reload();
    lab.see('the consumer', consumer.events);
    await lab.survey('after one load', 's', last, await lab.startOfLedger('s'));
    await lab.survey('after one load', 'late');
    await lab.reload();
    await lab.survey('after two loads', 's', last);
  },

  async 'retention keeps a ledger that all subscriptions have left'(lab) {
    await lab.create(['s'], { retention: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } });
    const [last] = await lab.write('one');
    await (await lab.consumer({ subscription: 's', durable: true })).ack('cumulative', last);
    await lab.reload();
    await lab.survey('after a load', 's', await lab.startOfLedger('s'));
  },

  async 'a topic without subscriptions keeps no closed ledger'(lab) {
    await lab.create();
    const [first] = await lab.write('one');
    await lab.reload();
    await untilTrimmed(lab);
    await lab.survey('after a load', undefined, first);
  },

  async 'a seek to an acknowledged entry closes the consumer, and keeps the ledger'(lab) {
    await lab.create(['s']);
    const [, last] = await lab.write('one', 'two');
    const consumer = await lab.consumer({ subscription: 's', durable: true });
    await consumer.ack('cumulative', last);
    lab.see('the seek', [await consumer.seek(last), consumer.events, await lab.backlogs()]);
    await lab.reload();
    await lab.survey('after a load', 's', last);
  },

  async 'a load after a cleared backlog leaves the cursor where an idle one stands'(lab) {
    await lab.create(['s']);
    await lab.write('one', 'two');
    await clearBacklog(lab);
    await lab.reload();
    await untilTrimmed(lab);
    await lab.write('three');
    await lab.survey('after a write', 's');
  },

  async 'a backlog that is cleared after a load leaves the cursor there too'(lab) {
    await lab.create(['s']);
    await lab.write('one', 'two');
    await lab.reload();
    await clearBacklog(lab);
    await untilTrimmed(lab);
    await lab.write('three');
    await lab.survey('after a write', 's');
    await lab.reload();
    await lab.survey('after a load', 's');
  },

  async 'a cursor moves only forward, and over single acknowledgements'(lab) {
    await lab.create(['s']);
    const [first, second, third] = await lab.write('one', 'two', 'three', 'four');
    const consumer = await lab.consumer({ subscription: 's', durable: true });
    await consumer.ack('individual', third);
    lab.see('with a hole', [await consumer.positions(), await lab.backlogs()]);
    lab.see('up to the hole', [await consumer.ack('cumulative', second), await consumer.positions()]);
    lab.see('backwards', [await consumer.ack('cumulative', first), await consumer.positions()]);
    lab.see('the same again', await consumer.ack('cumulative', third));
    lab.see('beyond the end', [
      await consumer.ack('cumulative', first && { ...first, entryId: 9n }),
      await consumer.positions(),
    ]);
  },

  async 'a marker is passed only for a consumer with permits'(lab) {
    await lab.create(['s']);
    const [, one] = await lab.write('', 'one', '');
    const consumer = await lab.consumer({ subscription: 's', durable: true });
    await lab.pause();
    lab.see('without permits', [await consumer.positions(), await lab.backlogs()]);
    consumer.flow(10);
    await lab.pause();
    lab.see('with permits', [consumer.events, await consumer.positions(), await lab.backlogs()]);
    await consumer.ack('cumulative', one);
    lab.see('acknowledged', [await consumer.positions(), await lab.backlogs()]);
  },

  async 'a time to live moves subscriptions'(lab) {
    await lab.create(['s'], { messageTTL: 8 });
    const reader = await lab.reader(FIRST);
    const [first] = await lab.write('one', 'two');
    const [late, begun] = [await lab.reader(FIRST), await lab.reader(FIRST)];
    begun.flow(1);
    await lab.until('the first entry', () => begun.events.length > 1);
    await begun.ack('cumulative', first);
    await lab.until('expiry', async () => (await lab.backlogs()) === 's 0=0');
    await lab.pause();
    for (const [who, one] of Object.entries({
      'an early reader': reader,
      'a late one': late,
      'one that has read': begun,
    })) {
      one.flow(10);
      await lab.pause();
      lab.see(who, [one.events, await one.positions()]);
    }
    await lab.survey('after expiry', 's');
  },

  async 'compaction keeps the last entry of each key'(lab) {
    await lab.create();
    const [topic, path] = [`persistent://${lab.namespace}/c`, `persistent/${lab.namespace}/c`];
    await lab.rest('PUT', path);
    const { send } = await lab.producer({ topic });
    for (const [key, text] of Object.entries({ a1: 'old', b1: 'gone', a2: 'new', b2: '' }))
      await send(text, { key: key.charAt(0) });
    await lab.rest('PUT', `${path}/compaction`);
    await lab.until('compaction', async () => (await lab.rest('GET', `${path}/compaction`)).json.status === 'SUCCESS');
    await send('later', { key: 'c' });
    const reader = await lab.consumer({ subscription: 'r', durable: false, from: FIRST, readCompacted: true }, topic);
    reader.flow(10);
    await lab.until('the last entry', () => reader.events.includes('later'));
    lab.see('read', reader.events);
  },
};
