/** Prints all objects and errors that a user gets from the adapter, as a logger would. Its argument is JSON. */
import { inspect } from 'node:util';
import { openKafkaTopic } from 'isthmus/adapters/kafka';

function print(label: string, value: unknown): void {
  const json = JSON.stringify(value, (_, field) => (typeof field === 'bigint' ? `${field}` : field));
  console.log(`${label}:`, inspect(value, { depth: null, showHidden: true, getters: true }), json);
}

const { topic: name, client } = JSON.parse(process.argv[2] ?? '');
try {
  const topic = await openKafkaTopic({ topic: name, client, onError: (report) => print('report', report) });
  const shards = await topic.shards();
  print('topic', [topic, shards]);
  print('read', await shards[0]?.read(-1n, 1_000).catch((error: unknown) => error));
  const fail = () => Promise.reject(new Error('no destination'));
  await topic.forwardTo(
    { ...topic, layout: fail, storeSpans: fail },
    {
      onStatus(status) {
        print('status', status);
        void topic.close();
      },
    },
  );
} catch (error) {
  print('error', error);
}
