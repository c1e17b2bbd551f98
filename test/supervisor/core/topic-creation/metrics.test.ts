import { observeReplication } from 'isthmus';
import { expect, it } from 'vitest';
import { policy } from './shapes.js';
import { createOn, PLAIN, partitioned, Turns, topic } from './turns.js';

it('the metrics of a topic creator show its state with the reason, and count its decisions, its calls, and starts and stops of replicators', async () => {
  const turns = new Turns();
  await createOn(turns.admins, 'a', partitioned(2));
  const creator = turns.startCreator('a', 'b', policy());
  // Let the topic creator issue its first request; otherwise the test scheduler would find it idle and advance the clock.
  await new Promise(setImmediate);
  while (turns.replicators.length === 0) await turns.step(0);
  turns.admins.remove('b', topic);
  await createOn(turns.admins, 'b', PLAIN);
  while (turns.running('b') > 0) await turns.step(0);
  const seen: [string, number, object][] = [];
  let collect: () => void = () => undefined;
  const remove = observeReplication(
    {
      createObservableCounter: (name) => ({ name }),
      createObservableGauge: (name) => ({ name }),
      addBatchObservableCallback: (callback) => {
        collect = () =>
          callback({
            observe({ name }: { readonly name: string }, value, attributes) {
              seen.push([name, value, attributes]);
            },
          });
      },
      removeBatchObservableCallback: () => undefined,
    },
    { replicators: () => [], topicCreators: () => [{ cluster: 'a', topic: 'orders', creator }] },
  );
  collect();
  const at = { cluster: 'a', topic: 'orders', remote_cluster: 'b' };
  expect(seen).toEqual([
    ['isthmus.topic_creation.state', 1, { ...at, state: 'stopped', reason: 'typeMismatch' }],
    ['isthmus.topic_creation.decisions', 1, { ...at, reason: 'topicMissing' }],
    ['isthmus.topic_creation.decisions', 1, { ...at, reason: 'sameShape' }],
    ['isthmus.topic_creation.decisions', 1, { ...at, reason: 'typeMismatch' }],
    ['isthmus.topic_creation.creations', 1, { ...at, creation: 'createPartitioned' }],
    ['isthmus.topic_creation.starts', 1, at],
    ['isthmus.topic_creation.stops', 1, at],
  ]);
  remove();
  await turns.stop();
});
