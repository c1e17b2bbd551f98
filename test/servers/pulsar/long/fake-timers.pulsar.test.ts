/** A host's test with fake timers can connect to Pulsar, send, and close the client. */
import { writeEntry } from 'isthmus';
import { createPulsarClient, PulsarAdmin } from 'isthmus/adapters/pulsar';
import { expect, it } from 'vitest';
import { BUT_IMMEDIATES, bothVersions, stopTimers } from '../../../support/fake-timers.js';

const [serviceUrl = '', adminUrl = ''] = process.env.PULSAR_A?.split(',') ?? [];
const versions = await bothVersions({ createPulsarClient, PulsarAdmin }, ['adapters/pulsar']);

it.each(versions)('%s', { timeout: 60_000 }, async (version, sdk) => {
  const topic = `public/default/fake-timers-${version.replaceAll('.', '-')}-${Date.now().toString(36)}`;
  stopTimers(BUT_IMMEDIATES);
  expect(await new sdk.PulsarAdmin({ urls: [adminUrl] }).createScalable(topic, 1)).toMatchObject({ type: 'ok' });
  const client = sdk.createPulsarClient({ serviceUrls: [serviceUrl] });
  const sent = Promise.withResolvers<string>();
  const opened = await client.openProducer(
    { topic: `persistent://${topic}-classic` },
    {
      onReceipt: () => sent.resolve('stored'),
      onSendError: ({ message }) => sent.resolve(message),
      onClosed: ({ type }) => sent.resolve(type),
    },
  );
  if (opened.type !== 'opened') throw new Error(JSON.stringify(opened));
  const entry = writeEntry([{ payload: Uint8Array.of(1) }], { producerName: 'shop', publishTimeMs: Date.now() });
  opened.producer.send(0n, 1, entry);
  expect(await sent.promise).toBe('stored');
  await opened.producer.close();
  await client.close();
});
