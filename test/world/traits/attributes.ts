/** The traits of a broker with tokens, policies of topics, and a low limit of size. */
import { FIRST, Lab, outcomeOf } from './lab.js';

export const MAX_MESSAGE_BYTES = 65_536;

export const ATTRIBUTE_TRAITS: Readonly<Record<string, (lab: Lab) => Promise<void>>> = {
  async 'a role needs rights, and loses its clients with them'(lab) {
    await lab.create(['s']);
    const guest = new Lab(lab.site, lab.namespace, () => lab.site.token?.('guest', 3_600) ?? '');
    const rights = `namespaces/${lab.namespace}/permissions/guest`;
    const tryAll = async (when: string) => {
      const [producer, consumer] = [await guest.producer(), await guest.reader(FIRST)];
      const watch = await guest.client.openLayoutSession(`topic://${lab.topic}`, { onUpdate() {}, onClosed() {} });
      const { status } = await guest.rest('GET', `${lab.path}/stats`);
      const schema = await guest.client.getSchema(lab.segment);
      lab.see(when, [producer.events, consumer.events, outcomeOf(watch), outcomeOf(schema), status]);
      return [producer.events, consumer.events];
    };
    await tryAll('without rights');
    await lab.rest('POST', rights, ['produce', 'consume']);
    await lab.pause();
    const clients = await tryAll('with both');
    await lab.rest('POST', rights, ['consume']);
    await lab.pause();
    lab.see('without produce', clients);
    await lab.rest('DELETE', rights);
    await lab.pause();
    lab.see('without both', clients);
    await guest.client.close();
  },

  async 'a connection outlasts its token only with a new one'(lab) {
    await lab.create(['s']);
    let validSeconds = 8;
    const user = new Lab(lab.site, lab.namespace, () => lab.site.token?.('admin', validSeconds) ?? '');
    const { events } = await user.producer();
    await lab.pause(25_000);
    lab.see('with new tokens', events);
    validSeconds = -10;
    await lab.until('the end', () => events.length > 1);
    lab.see('with expired ones', [events, (await user.producer()).events, (await user.rest('GET', lab.path)).status]);
    await user.client.close();
  },

  async 'a broker announces its limit of size'(lab) {
    await lab.create(['s']);
    const { send, maxBytes = 0 } = await lab.producer();
    lab.see('sent', [maxBytes, lab.show(await send('x'.repeat(maxBytes - 1_024)))]);
  },

  async 'policies, rights and properties are stored'(lab) {
    const [namespace, topic] = [`namespaces/${lab.namespace}`, `persistent/${lab.namespace}/c`];
    await lab.rest('PUT', namespace, { properties: { made: 'here' } });
    await lab.rest('PUT', `${topic}/partitions`, 2);
    await lab.consumer({ subscription: 's', durable: true }, `persistent://${lab.namespace}/c-partition-0`);
    const changes = [
      ['POST', `${namespace}/maxProducersPerTopic`, 100],
      ['POST', `${namespace}/maxConsumersPerTopic`, 200],
      ['POST', `${namespace}/maxUnackedMessagesPerConsumer`, 300],
      ['PUT', `${namespace}/schemaCompatibilityStrategy`, 'BACKWARD'],
      ['PUT', `${namespace}/properties`, { team: 'shop' }],
      ['POST', `${namespace}/permissions/one`, ['consume']],
      ['POST', `${topic}/maxConsumers`, 50],
      ['PUT', `${topic}/properties`, { kind: 'orders' }],
      ['POST', `${topic}/permissions/other`, ['produce']],
    ] as const;
    for (const [method, path, body] of changes)
      lab.see(path.replace(lab.namespace, ''), (await lab.rest(method, path, body)).status);
    await lab.pause();
    const { json } = await lab.rest('GET', namespace);
    const { namespace_auth, destination_auth } = json.auth_policies;
    lab.see('limits', [
      json.max_producers_per_topic,
      json.max_consumers_per_topic,
      json.max_unacked_messages_per_consumer,
    ]);
    lab.see('others', [
      json.schema_compatibility_strategy,
      Object.entries(json.properties).sort(),
      json.backlog_quota_map,
    ]);
    lab.see('rights', [namespace_auth, Object.values(destination_auth)]);
    const read = async (path: string) => lab.see(path, (await lab.rest('GET', `${topic}/${path}`)).json);
    for (const path of ['maxConsumers', 'maxProducers', 'retention?isGlobal=true', 'backlogQuotaMap', 'properties'])
      await read(path);
    await lab.rest('DELETE', `${topic}/maxConsumers`);
    await lab.pause();
    await read('maxConsumers');
    lab.see('of a missing topic', (await lab.rest('GET', `${topic}x/retention`)).status);
    lab.see('a missing tenant', (await lab.rest('GET', 'tenants/missing')).status);
  },
};
