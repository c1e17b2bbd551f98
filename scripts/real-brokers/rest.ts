/** Calls to the admin REST API of a test cluster. */
import type { Cluster } from './brokers.js';

/**
 * Calls the admin REST API; on a secure broker as a super-user. `path` follows `/admin/v2/`, unless it begins with a slash.
 * Rejects if the broker refuses the call.
 */
export async function rest(cluster: Cluster, method: string, path: string, body?: unknown): Promise<unknown> {
  const { adminUrl, secure } = cluster;
  const headers: Record<string, string> = { 'content-type': 'application/json' };
  if (secure !== undefined) headers.authorization = `Bearer ${secure.token('admin')}`;
  const request = { method, headers, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
  // Follow redirects here, because fetch would drop the token on the way to another broker.
  const send = async (url: string): Promise<Response> => {
    const answer = await fetch(url, { ...request, redirect: 'manual' });
    const location = answer.headers.get('location');
    if (answer.status !== 307 || location === null) return answer;
    await answer.arrayBuffer();
    return send(location);
  };
  const response = await send(`${secure?.plainAdminUrl ?? adminUrl}${path.startsWith('/') ? '' : '/admin/v2/'}${path}`);
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text.slice(0, 400)}`);
  return text === '' ? undefined : JSON.parse(text);
}

/** The subscription from which tests consume to compare the messages of the clusters. */
export const CHECK = 'check';

/**
 * Creates the subscription from which tests consume, so that the broker retains the entries. Uses the admin REST API, because
 * only subscriptions created that way retain sealed segments while no consumer is connected.
 */
export async function subscribeCheck(cluster: Cluster, topic: string): Promise<void> {
  await rest(cluster, 'PUT', `scalable/${topic}/subscriptions/${CHECK}?type=STREAM`);
}

/** Returns the value of a successful call; throws if the call has failed. */
export function expectOk<T>(
  result: { readonly type: 'ok'; readonly value: T } | { readonly type: string; readonly reason?: string },
): T {
  if (result.type !== 'ok') throw new Error(`${result.type}: ${'reason' in result ? result.reason : ''}`);
  return (result as { readonly value: T }).value;
}
