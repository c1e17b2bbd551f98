/**
 * Pulsar 5.0.1 takes the name of a scalable topic in a path as it is, and later versions decode it. So a request for `a%20b` would
 * change the topic `a b` there. Only such names cost a request for the version.
 */
import type { AdminHttp } from './http.js';
import { isHidden } from './not-found.js';
import { nameObstacle } from './paths.js';
import type { AdminResult } from './types.js';

export const MISREAD_NAME =
  'its name has % and two hexadecimal digits, which brokers after Pulsar 5.0.1 take for the name of another topic';

/**
 * Returns whether the brokers would decode the name into another one. The answer is not cached, because brokers can be upgraded at
 * any time. A version that a gateway hides counts as a later one.
 */
export async function isMisread(http: AdminHttp, topic: string, signal?: AbortSignal): Promise<AdminResult<boolean>> {
  if (!topic.includes('%') || nameObstacle(topic) !== undefined) return { type: 'ok', value: false };
  const version = await http.call({ method: 'GET', path: 'brokers/version', as: 'data', ...(signal && { signal }) });
  if (version.type === 'ok') return { type: 'ok', value: !/^"?5\.0\.[01]\b/.test(version.value) };
  return isHidden(version) ? { type: 'ok', value: true } : version;
}
