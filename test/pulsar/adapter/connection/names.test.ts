import { describe, expect, it } from 'vitest';
import { askBrokerName, namesOf } from '../../../../src/pulsar/adapter/connection/names.js';
import { ModelBroker } from '../model-broker.js';

function ask(producerName: string, topic = 'state'): Promise<string> {
  const broker = new ModelBroker();
  broker.create('state');
  const client = broker.client();
  const openProducer: typeof client.openProducer = (options, events) =>
    client.openProducer({ ...options, name: producerName }, events);
  return askBrokerName({ ...client, openProducer }, topic);
}

describe('the names of a cluster', () => {
  it("the brokers' name of their cluster is the start of the name that they give to a producer", async () => {
    expect(await ask('us-east-1.prod-12-345')).toBe('us-east-1.prod');
    await expect(ask('other')).rejects.toThrow('the producer name "other" does not contain the name of the cluster');
    await expect(ask('a-0-1', 'missing')).rejects.toThrow('the name of the cluster cannot be read: Topic not found');
  });

  it.each([
    ['b', 'b', ['b']],
    ['west', 'b', ['b', 'west']],
    ['a', 'b', ['b']],
  ])(
    'a producer on cluster a can list the destination %s, whose brokers call it %s, as %j',
    async (name, theirs, names) => {
      const source = { name: 'source', brokerName: async () => 'a' };
      expect(await namesOf({ name, brokerName: async () => theirs }, source)).toEqual(names);
    },
  );
});
