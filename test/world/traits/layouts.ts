/** The traits of scalable topics. */
import { FIRST, type Lab } from './lab.js';

async function layoutOf(lab: Lab): Promise<string> {
  type Segment = { hashRange: object; state: string; parentIds: number[]; entryBucketSplits: number[] };
  const { epoch, segments } = (await lab.rest('GET', lab.path)).json;
  const lines = Object.entries<Segment>(segments).map(
    ([id, one]) =>
      `${id} ${Object.values(one.hashRange).join('-')} ${one.state} [${one.parentIds}] [${one.entryBucketSplits}]`,
  );
  return `epoch ${epoch}; ${lines.join('; ')}`;
}

export const LAYOUT_TRAITS: Readonly<Record<string, (lab: Lab) => Promise<void>>> = {
  async 'splits, merges and changes of buckets replace segments'(lab) {
    await lab.create(['s'], { retention: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } });
    const changes = [
      'split/0',
      'split/0',
      'rebucket/1?bucketCount=2',
      'rebucket/1?bucketCount=3',
      'merge/1/2',
      'merge/3/2',
    ];
    for (const change of changes) lab.see(change, (await lab.rest('POST', `${lab.path}/${change}`)).status);
    lab.see('layout', await layoutOf(lab));
    lab.see('backlogs', await lab.backlogs());
  },

  async 'a seal closes producers, and ends a consumer after its last acknowledgement'(lab) {
    await lab.create(['s', 'holds']);
    const [last] = await lab.write('one');
    const [producer, consumer] = [await lab.producer(), await lab.consumer({ subscription: 's', durable: true })];
    consumer.flow(10);
    await lab.rest('POST', `${lab.path}/split/0`);
    await lab.pause();
    lab.see('after the seal', [producer.events, consumer.events, (await lab.producer()).events]);
    await consumer.ack('cumulative', last);
    await lab.pause();
    lab.see('after the acknowledgement', consumer.events);
    await consumer.close();
    await lab.reload();
    await lab.survey('after a load', 's', last);
  },

  async 'a seek to the time 0 rewinds sealed and active segments, and leaves no trace of a consumer'(lab) {
    await lab.create(['s', 'holds']);
    await lab.write('one', 'two');
    const seek = async (name: string) => {
      const { status } = await lab.rest('POST', `${lab.path}/subscriptions/${name}/seek?timestamp=0`);
      const { backlogSize, subscriptions } = (await lab.rest('GET', `${lab.path}/segments/0/stats`)).json;
      lab.see(`seek of ${name}`, [status, await lab.backlogs(), subscriptions.holds.type, backlogSize > 0]);
    };
    const consume = async (topic: string, position = FIRST) => {
      const consumer = await lab.consumer({ subscription: 's', durable: true }, topic);
      await consumer.ack('cumulative', position);
      await consumer.close();
      lab.see('consumed', await lab.backlogs());
    };
    const [last] = await lab.write('three');
    await consume(lab.segment, last);
    await seek('s');
    await consume(lab.segment, last);
    await lab.rest('POST', `${lab.path}/split/0`);
    const child = `segment://${lab.topic}/0000-7fff-1`;
    const producer = await lab.producer({ topic: child });
    await consume(child, await producer.send('four'));
    await producer.close();
    await seek('s');
    await lab.reload();
    for (const name of ['s', 'holds', 'unknown']) await seek(name);
  },

  async 'a segment that is sealed after a load ends in an empty ledger'(lab) {
    await lab.create(['s', 'holds']);
    const [last] = await lab.write('one');
    await (await lab.consumer({ subscription: 's', durable: true })).ack('cumulative', last);
    await lab.reload();
    const empty = await lab.startOfLedger('s');
    await lab.rest('POST', `${lab.path}/split/0`);
    await lab.survey('sealed', 's', last, empty);
    await lab.reload();
    await lab.survey('after a load', 's', last, empty);
  },

  async 'an empty terminated segment blocks a cursor at its earliest entry until an unload'(lab) {
    await lab.create();
    await lab.rest('POST', `segments/${lab.topic}/0000-ffff-0/terminate`);
    await lab.reload();
    await lab.survey('loaded');
    const open = async (subscription: string, startsAtEnd: boolean) =>
      (await lab.consumer({ subscription, durable: true, startsAtEnd })).events;
    lab.see('another name at the end', await open('other', true));
    lab.see('over REST', (await lab.rest('PUT', `${lab.path}/subscriptions/s?type=QUEUE`)).status);
    lab.see('then at the end', await open('s', true));
    await lab.reload();
    lab.see('after an unload', await open('s', true));
  },

  async 'only a registered subscription keeps a sealed segment'(lab) {
    await lab.create(['s']);
    const [last] = await lab.write('one');
    const own = await lab.consumer({ subscription: 'own', durable: true });
    await lab.rest('POST', `${lab.path}/split/0`);
    lab.see('backlogs', await lab.backlogs());
    await (await lab.consumer({ subscription: 's', durable: true })).ack('cumulative', last);
    await lab.until('pruning', () => own.events.length > 1);
    await lab.pause();
    lab.see('pruned', [own.events, await layoutOf(lab), (await lab.reader(FIRST)).events]);
  },

  async 'a deleted subscription stays on a segment with a consumer'(lab) {
    await lab.create(['s', 'idle'], { retention: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } });
    const consumer = await lab.consumer({ subscription: 's', durable: true });
    for (const name of ['s', 'idle'])
      lab.see(name, (await lab.rest('DELETE', `${lab.path}/subscriptions/${name}`)).status);
    await lab.rest('POST', `${lab.path}/split/0`);
    lab.see('after a split', [await lab.backlogs(), consumer.events]);
    await lab.rest('PUT', `${lab.path}/subscriptions/late?type=QUEUE`);
    lab.see('with a late subscription', await lab.backlogs());
  },

  async 'a deletion without force leaves the segments that have clients'(lab) {
    await lab.create(['s']);
    await lab.write('one');
    const consumer = await lab.consumer({ subscription: 's', durable: true });
    const watch: string[] = [];
    await lab.client.openLayoutSession(`topic://${lab.topic}`, {
      onUpdate: ({ epoch }) => watch.includes(`epoch ${epoch}`) || watch.push(`epoch ${epoch}`),
      onClosed: ({ type }) => watch.push(type),
    });
    for (const query of ['', '?force=true']) {
      await lab.rest('DELETE', lab.path + query);
      await lab.pause();
      await lab.create();
      await lab.pause();
      lab.see(`deleted with "${query}"`, [consumer.events, watch, await lab.backlogs()]);
    }
  },
};
