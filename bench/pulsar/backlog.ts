/** Writes backlogs. Both replicators get the same entries. All messages have one size and one key, so that no batch is divided. */
import { randomBytes } from 'node:crypto';
import { writeEntry } from 'isthmus';
import type { PulsarClient } from 'isthmus/adapters/pulsar';

export const MESSAGE_BYTES = 1_024;

/** Resolves when `entries` entries of `batch` messages each are stored. `topic` begins with `segment://` or `persistent://`. */
export async function writeBacklog(client: PulsarClient, topic: string, entries: number, batch: number): Promise<void> {
  const ended = Promise.withResolvers<'stored' | object>();
  let stored = 0;
  const opened = await client.openProducer(
    { topic },
    {
      onReceipt: () => void (++stored === entries && ended.resolve('stored')),
      onSendError: ended.resolve,
      onClosed: ended.resolve,
    },
  );
  if (opened.type !== 'opened') throw new Error(`no producer on ${topic}: ${JSON.stringify(opened)}`);
  const { producer } = opened;
  const payloads = Array.from({ length: batch }, () => randomBytes(MESSAGE_BYTES));
  for (let i = 0; i < entries; i++) {
    const messages = payloads.map((payload, j) => ({ partitionKey: 'k', payload, sequenceId: BigInt(i * batch + j) }));
    const entry = writeEntry(messages, { producerName: producer.name, publishTimeMs: Date.now() });
    if (!producer.send(BigInt(i * batch), batch, entry)) await producer.room();
  }
  const end = await ended.promise;
  await producer.close();
  if (end !== 'stored') throw new Error(`${topic} has stored only ${stored} of ${entries} entries`, { cause: end });
}
