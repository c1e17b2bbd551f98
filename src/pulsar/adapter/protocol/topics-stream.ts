/** Watches the list of scalable topics in a namespace. The broker sends a snapshot first, and then each change. */
import { refused } from './commands.js';
import type { StreamKind } from './stream.js';
import type { TopicsUpdate } from './types.js';

export function topicsStream(namespace: string): StreamKind<TopicsUpdate> {
  return {
    apply(known, update) {
      if (update.type === 'snapshot') return { type: 'snapshot', topics: [...update.topics].sort() };
      const topics = new Set(known.type === 'snapshot' ? known.topics : []);
      for (const topic of update.removed) topics.delete(topic);
      for (const topic of update.added) topics.add(topic);
      return { type: 'snapshot', topics: [...topics].sort() };
    },
    opening: (watchId) => ({ watchTopics: { watchId, namespace } }),
    closing: (watchId) => ({ watchTopicsClose: { watchId } }),
    read({ watchTopicsUpdate: update }) {
      if (update === undefined) return { type: 'malformed', reason: 'a watch got another command' };
      const { snapshot, diff, error, message } = update;
      if (error !== undefined) return refused(error, message);
      if (snapshot !== undefined)
        return { type: 'update', update: { type: 'snapshot', topics: snapshot.topics ?? [] } };
      if (diff === undefined) return { type: 'malformed', reason: 'an empty update of a watch' };
      const { added = [], removed = [] } = diff;
      return { type: 'update', update: { type: 'diff', added, removed } };
    },
  };
}
