/** Remembers the last life of each sender in a topic. After a restore, the sender has no other sign of a life that it has lost whole. */
import { checkVersion } from '../../../modules/errors.js';
import { lifeIn } from '../../send-queue/internal.js';
import { readRecord } from '../records.js';
import type { TopicWrites } from '../store.js';
import type { LifeCopy } from '../wire/index.js';

const VERSION = 1;

/** Call it at the first copy under a producer key. Returns a copy of the life before, if this copy begins another life. */
export async function replaceLastLife<Data>(
  topic: TopicWrites<Data>,
  sender: string,
  copy: LifeCopy,
): Promise<LifeCopy | undefined> {
  const key = `life/${sender}`;
  const last = (await readRecord(topic, key)) as (LifeCopy & { readonly version: unknown }) | undefined;
  checkVersion(`the record ${key}`, last?.version, VERSION);
  if (last !== undefined && lifeIn(last.producer) === lifeIn(copy.producer)) return undefined;
  await topic.put(key, JSON.stringify({ version: VERSION, ...copy }));
  return last && { producer: last.producer, position: last.position };
}
