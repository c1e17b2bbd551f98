/** Creates and deletes a topic on this cluster. */
import { checkInteger, checkObject, IsthmusError, show } from '../../../modules/errors.js';
import type { Layout } from '../../../modules/layout/index.js';
import { inTransaction, readFacts } from '../records.js';
import type { ClusterStore, TopicFacts, TopicId, TopicWrites } from '../store.js';
import { checkTarget, expectFacts, refuseStore, saveGeneration } from './store-parts.js';

/**
 * Creates a topic on this cluster, in the generation of its name. Does nothing if the topic exists, because a peer may have created it.
 * Any process of the cluster can call it.
 *
 * It rejects, and changes nothing, if the store has no `createTopic` (`invalidOperation`), or if `facts` does not show the new topic
 * (`invalidState`).
 */
export async function createTopic<Data>(store: ClusterStore<Data>, name: string, layout?: Layout): Promise<TopicId> {
  checkTarget(store, name);
  return inTransaction(store, name, async (topic) => {
    const { exists, generation } = await readFacts(topic);
    if (!exists) await createInGeneration(topic, generation, layout);
    return { name, generation };
  });
}

export async function createInGeneration<Data>(
  topic: TopicWrites<Data>,
  generation: number,
  layout: Layout | undefined,
): Promise<TopicFacts> {
  if (topic.createTopic === undefined) refuseStore('createTopic', 'create a topic');
  await topic.createTopic(generation, layout);
  return expectFacts(topic, { exists: true, generation }, 'createTopic');
}

/**
 * Deletes a topic on this cluster, and raises the generation of its name in the same transaction, so that no peer brings its messages
 * back. Any process of the cluster can call it.
 *
 * With a `generation`, the call ends that generation of the name, even if the topic has not arrived yet. It leaves a later generation
 * alone, so it is safe to repeat. Without a `generation`, it deletes the topic that exists, and otherwise does nothing.
 *
 * It rejects, and changes nothing, if the topic exists in an earlier generation, or the store lacks `deleteTopic`, `saveGeneration` or
 * `listGenerations` (`invalidOperation`), or if `facts` does not show the deletion and the new generation (`invalidState`).
 */
export async function deleteTopic<Data>(
  store: ClusterStore<Data>,
  name: string,
  options?: { readonly generation: number },
): Promise<void> {
  checkTarget(store, name);
  if (options !== undefined) {
    checkObject('options', options);
    checkInteger('options.generation', options.generation);
  }
  if (store.listGenerations === undefined) refuseStore('listGenerations', 'tell a new cluster of a deletion');
  await inTransaction(store, name, async (topic) => {
    if (topic.deleteTopic === undefined) refuseStore('deleteTopic', 'delete a topic');
    const { exists, generation } = await readFacts(topic);
    if (!exists && options === undefined) return;
    const meant = options?.generation ?? generation;
    if (generation > meant) return;
    if (exists && generation < meant) refuseEarlier({ name, generation }, meant);
    if (exists) await topic.deleteTopic();
    await saveGeneration(topic, { exists: false, generation: meant + 1 });
  });
}

/** This cluster has missed a deletion. No peer has the messages that its producers have written since. */
function refuseEarlier({ name, generation }: TopicId, meant: number): never {
  const found = `the deletion is for generation ${meant} of the topic ${show(name)}, and this cluster still has generation ${generation}`;
  const remedy = `save the messages that you still need, call deleteTopic with generation ${generation}, and then repeat this call`;
  throw new IsthmusError('invalidOperation', `${found}, which can have messages that no peer has: ${remedy}`);
}
