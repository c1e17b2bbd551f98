/** The traits of schemas, quotas, and the ends of subscriptions and topics. */
import { FIRST, type Lab, outcomeOf } from './lab.js';

const [STRING, JSON_SCHEMA] = [1, 2];

/** Each number adds an optional field, so all are compatible. */
function schemaNumbered(count: number) {
  const fields = Array.from({ length: count }, (_, i) => ({ name: `f${i}`, type: ['null', 'string'], default: null }));
  const data = Buffer.from(JSON.stringify({ type: 'record', name: 'Order', fields }));
  return { name: '', type: JSON_SCHEMA, data, properties: [] };
}

const quota = (policy: string) => ({ limitSize: 1, limitTime: -1, policy });

export const POLICY_TRAITS: Readonly<Record<string, (lab: Lab) => Promise<void>>> = {
  async 'a schema gets the next number, also after a deletion'(lab) {
    await lab.create(['s'], { schemaValidationEnforced: true });
    const register = async (schema: ReturnType<typeof schemaNumbered>, topic = lab.segment) => {
      const result = await lab.client.getOrCreateSchema(topic, schema);
      return result.type === 'registered' ? result.version.at(-1) : outcomeOf(result);
    };
    const read = async (when: string, ...numbers: readonly (number | undefined)[]) => {
      for (const number of numbers) {
        const version = number === undefined ? undefined : Uint8Array.of(0, 0, 0, 0, 0, 0, 0, number);
        const result = await lab.client.getSchema(`topic://${lab.topic}`, version);
        lab.see(
          `${when}, ${number}`,
          result.type === 'found' ? [result.schema.type, result.version?.at(-1)] : outcomeOf(result),
        );
      }
    };
    lab.see('a producer before the first', (await lab.producer()).events);
    for (const count of [1, 2, 1]) lab.see(`${count} fields`, await register(schemaNumbered(count)));
    lab.see('another type', await register({ name: '', type: STRING, data: Buffer.alloc(0), properties: [] }));
    lab.see('a missing segment', await register(schemaNumbered(1), `segment://${lab.topic}/0000-0000-9`));
    lab.see('producers', [(await lab.producer()).events, (await lab.producer({ schema: schemaNumbered(2) })).events]);
    await read('registered', undefined, 0, 7);
    lab.see('deleted', (await lab.rest('DELETE', `schemas/${lab.topic}/schema`)).status);
    await read('deleted', undefined, 1, 2);
    lab.see('again', await register(schemaNumbered(1)));
    await read('again', undefined, 1, 2);
    await lab.rest('DELETE', `${lab.path}?force=true`);
    await lab.pause();
    await lab.create();
    await read('in a new topic', undefined);
    lab.see('its first version', await register(schemaNumbered(2)));
  },

  async 'a full quota closes and refuses producers until the backlog is gone'(lab) {
    await lab.create(['s']);
    const producer = await lab.producer();
    const last = await producer.send('one');
    await lab.rest('POST', `namespaces/${lab.namespace}/backlogQuota`, quota('producer_exception'));
    await lab.until('the check', () => producer.events.length > 1);
    lab.see('with exceptions', [producer.events, (await lab.producer()).events]);
    await lab.rest('POST', `namespaces/${lab.namespace}/backlogQuota`, quota('producer_request_hold'));
    await lab.pause();
    await lab.rest('PUT', `persistent/${lab.namespace}/c`);
    const limitIn = async (path: string) => (await lab.rest('GET', `${path}/stats`)).json.backlogQuotaLimitSize;
    lab.see('in statistics', [await limitIn(`${lab.path}/segments/0`), await limitIn(`persistent/${lab.namespace}/c`)]);
    lab.see('on hold', (await lab.producer()).events);
    await (await lab.consumer({ subscription: 's', durable: true })).ack('cumulative', last);
    await lab.pause();
    lab.see('without a backlog', (await lab.producer()).events);
  },

  async 'a quota that evicts moves subscriptions, and no readers'(lab) {
    await lab.create(['s']);
    await lab.write('one', 'two', 'three');
    const reader = await lab.reader(FIRST);
    await lab.rest('POST', `namespaces/${lab.namespace}/backlogQuota`, quota('consumer_backlog_eviction'));
    await lab.pause(20_000);
    reader.flow(10);
    await lab.pause();
    lab.see('after the checks', [await lab.backlogs(), reader.events, (await lab.producer()).events]);
  },

  async 'a subscription expires on a segment, unless it has a consumer'(lab) {
    await lab.create(['idle', 'used'], { subscriptionExpirationTime: 1 });
    await lab.write('one');
    const consumer = await lab.consumer({ subscription: 'used', durable: true });
    await lab.until('expiry', async () => !(await lab.backlogs()).includes('idle 0=1'));
    lab.see('expired', [await lab.backlogs(), consumer.events]);
    await lab.rest('POST', `${lab.path}/split/0`);
    lab.see('after a split', await lab.backlogs());
  },

  async 'a classic topic forgets the last flow at an unload, and can be terminated'(lab) {
    await lab.create();
    const [path, topic] = [`persistent/${lab.namespace}/c`, `persistent://${lab.namespace}/c-partition-1`];
    await lab.rest('PUT', `${path}/partitions`, 2);
    const hasFlow = async () =>
      (await lab.rest('GET', `${path}-partition-1/stats`)).json.subscriptions.s.lastConsumedFlowTimestamp > 0;
    const consumer = await lab.consumer({ subscription: 's', durable: true }, topic);
    lab.see('before a flow', await hasFlow());
    consumer.flow(1);
    await lab.pause();
    lab.see('after it', await hasFlow());
    const { status } = await lab.rest('PUT', `${path}/unload`);
    await lab.pause();
    lab.see('unloaded', [status, consumer.events, await hasFlow()]);
    lab.see('terminated', [
      (await lab.rest('POST', `${path}/terminate/partitions`)).status,
      (await lab.producer({ topic })).events,
    ]);
  },

  async 'a consumer that opens during an unload is refused, closed or served'(lab) {
    await lab.create();
    const [path, topic] = [`persistent/${lab.namespace}/c`, `persistent://${lab.namespace}/c`];
    await lab.rest('PUT', path);
    await lab.rest('PUT', `${path}/subscription/keep`);
    // Which of these happens is a race, so the script only looks for a consumer that seems open and is not.
    let dead = 0;
    for (let round = 0; round < 8; round++) {
      const open = async (i: number) => {
        await lab.pause(2 * i);
        return lab.consumer({ subscription: `s${round}-${i}`, durable: true }, topic);
      };
      const [consumers] = await Promise.all([
        Promise.all(Array.from({ length: 10 }, (_, i) => open(i))),
        lab.pause(1 + 2 * round).then(() => lab.rest('PUT', `${path}/unload`)),
      ]);
      await lab.pause();
      for (const { events, positions, close } of consumers) {
        if (!(await positions()).startsWith('cursor') && events.join() === 'subscribed') dead++;
        await close();
      }
    }
    lab.see('consumers that the broker has dropped without a close', dead);
  },
};
