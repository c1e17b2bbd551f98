/**
 * Notices a store that takes two names for one topic. UTF-8 has no form for a lone surrogate, so a database stores U+FFFD instead. The
 * copies of the second topic would then be dropped as duplicates.
 */
import { IsthmusError, show } from '../../../modules/errors.js';
import { readRecord } from '../records.js';
import type { TopicId, TopicWrites } from '../store.js';

const KEY = 'name';
const REPLACED = /[\p{Surrogate}\ufffd]/u;

export function canBeMerged(name: string): boolean {
  return REPLACED.test(name);
}

/** The first name keeps the topic. JSON escapes a lone surrogate, so the record has the exact name. */
export async function claimName<Data>(topic: TopicWrites<Data>, { name, generation }: TopicId): Promise<void> {
  const owner: Partial<TopicId> | undefined = await readRecord(topic, KEY);
  // A host may have left the record of a deleted topic.
  if (owner?.generation !== generation) {
    await topic.put(KEY, JSON.stringify({ name, generation }));
  } else if (owner.name !== name) {
    const found = `the peer's store takes ${show(name)} and ${show(owner.name)} for one topic`;
    throw new IsthmusError('invalidOperation', `${found}: use names without a lone surrogate`);
  }
}
