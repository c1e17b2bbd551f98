/** What `end` leaves on the clusters, and the commands of Pulsar that remove it. */
import { orUndefined } from '../../../../platform/index.js';
import type { Call } from '../../arguments.js';
import type { Config } from '../../config/index.js';
import { type Closing, NotApplicable, type Result } from '../../jobs.js';
import type { Session } from '../../operate/session.js';
import { shellWord } from '../../suggest.js';

/** A topic that the configuration still selects fails the command. Only `--all` stands for whatever has left the configuration. */
export function refusalOf({ all }: Call, reason: string): Error {
  return all ? new NotApplicable(reason) : new Error(reason);
}

function pulsarAdmin({ clusters }: Config, cluster: string, ...words: string[]): string {
  const [url] = clusters.get(cluster)?.adminUrls ?? [];
  return ['pulsar-admin', ...(url === undefined ? [] : ['--admin-url', url]), ...words].map(shellWord).join(' ');
}

export function hasWork({ topics, moves, classicTopics }: Config): boolean {
  const classic = [...(classicTopics?.values() ?? [])];
  return (
    topics.size + (moves?.size ?? 0) > 0 ||
    classic.some(({ audit, subscriptions, createTopics }) => audit || createTopics || subscriptions?.length)
  );
}

/** Names the state namespaces once the configuration has no work left. Other configurations can share them, so `end` keeps them. */
export async function stateRemains({ config, clusters }: Session, results: readonly Result[]): Promise<Closing> {
  if (hasWork(config) || results.length === 0 || results.some(({ outcome }) => outcome === 'failed')) return {};
  const notes = Array.from(clusters.values(), async ({ name, admin, stateNamespace }) => {
    if ((await orUndefined(() => admin.persistentTopics(stateNamespace)))?.type === 'notFound') return [];
    const command = (...words: string[]) => pulsarAdmin(config, name, ...words);
    const topics = `${command('topics', 'list', stateNamespace)} | xargs -n 1 ${command('topics', 'delete', '--force')}`;
    const removal = `${topics}; ${command('namespaces', 'delete', stateNamespace)}`;
    return `the namespace ${stateNamespace} stays on ${name}. When no process of isthmus needs it any more: ${removal}`;
  });
  return { notes: (await Promise.all(notes)).flat() };
}
