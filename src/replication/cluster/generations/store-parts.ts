/** Calls the optional functions of a store that change a generation, and checks their effect before the commit. */
import { checkFunction, checkObject, IsthmusError, refuseArgument, show } from '../../../modules/errors.js';
import { readFacts } from '../records.js';
import type { ClusterStore, TopicFacts, TopicWrites } from '../store.js';

export function checkTarget<Data>(store: ClusterStore<Data>, name: string): void {
  checkObject('store', store);
  checkFunction('store.transaction', store.transaction);
  if (typeof name !== 'string') refuseArgument('the topic', name, 'the name of a topic');
}

export function refuseStore(missing: string, purpose: string): never {
  throw new IsthmusError('invalidOperation', `the store has no ${missing}, which it needs to ${purpose}`);
}

/** `exists` says whether the topic exists now. */
export async function saveGeneration<Data>(
  topic: TopicWrites<Data>,
  { exists, generation }: Omit<TopicFacts, 'layout'>,
): Promise<void> {
  if (topic.saveGeneration === undefined) refuseStore('saveGeneration', 'keep the generation of a name');
  await topic.saveGeneration(generation);
  await expectFacts(topic, { exists, generation }, 'saveGeneration');
}

/** Throws, and so undoes the transaction, unless the store shows these facts after its function `call`. */
export async function expectFacts<Data>(
  topic: TopicWrites<Data>,
  expected: Omit<TopicFacts, 'layout'>,
  call: string,
): Promise<TopicFacts> {
  const facts = await readFacts(topic);
  const { exists, generation } = facts;
  if (exists === expected.exists && generation === expected.generation) return facts;
  const found = `facts returns ${show({ exists, generation })} after ${call}`;
  const rule = expected.exists ? 'the topic must exist' : 'the name must have no topic, and stay';
  throw new IsthmusError('invalidState', `${found}: ${rule} in generation ${expected.generation}`);
}
