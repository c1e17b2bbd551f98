/** Changes the destination of a move, so that it has what the inventory says is due. */
import { pollUntil, sharedAbortController, systemClock } from '../../../../platform/index.js';
import type { PulsarAdmin } from '../../admin/index.js';
import {
  type PolicyCall,
  persistentPath,
  plainName,
  policyCall,
  policyNamed,
  topicPolicies,
} from '../../admin/index.js';
import { reasonOf, SERVER_ERROR, type TopicSchema } from '../../protocol/index.js';
import { newerSchemas, required, schemaHistory, segmentTopic } from '../../topic/index.js';
import type { End } from './read.js';

/** A broker applies a policy of a topic after it has read it from a system topic. */
export const APPLY_MS = 5_000;

/** Sends the calls in their order. Returns why one has failed, and rejects if that is not known. */
export async function send(admin: PulsarAdmin, calls: readonly PolicyCall[]): Promise<string | undefined> {
  for (const call of calls) {
    const result = await admin.classic.requests.change({ ...call, as: 'layout' });
    if (result.type === 'unavailable') required(result, `${call.method} ${call.path}`);
    if (result.type !== 'ok') return `the destination refuses it: ${result.reason}`;
  }
  return undefined;
}

export async function carrySchemas(source: End, destination: End): Promise<void> {
  const historyOf = ({ cluster, topic }: End) => schemaHistory({ client: cluster.client, topic });
  const schemas = newerSchemas(...(await Promise.all([historyOf(source), historyOf(destination)])));
  if (schemas.length > 0) await registerSchemas(destination, schemas, false);
}

/**
 * Registers the versions of a schema in their order. Returns why one was refused. The source may have accepted an old version under
 * a looser rule than it has now. With `mayLoosen`, the destination topic then accepts every schema for the time of this call.
 */
export async function registerSchemas(
  end: End,
  schemas: readonly TopicSchema[],
  mayLoosen: boolean,
): Promise<string | undefined> {
  const { admin, client } = end.cluster;
  const [segment] = required(await admin.layout(end.topic), end.topic).active;
  if (segment === undefined) return 'the destination has no segment';
  let refusal: string | undefined;
  const isRegistered = async () => {
    for (const [index, schema] of schemas.entries()) {
      const result = await client.getOrCreateSchema(segmentTopic(plainName(end.topic), segment), schema);
      if (result.type === 'registered') continue;
      if (result.type !== 'refused' || result.code !== SERVER_ERROR.incompatibleSchema)
        throw new Error(reasonOf(result));
      refusal = `the destination refuses ${schemas.length - index} of them: ${result.message.split('\n')[0]?.slice(0, 300)}`;
      return false;
    }
    return true;
  };
  if (await isRegistered()) return undefined;
  if (!mayLoosen || end.partitions === undefined) return refusal;
  const [rule, path] = [policyNamed('schemaCompatibilityStrategy'), persistentPath(end.topic)];
  const before = await topicPolicies(admin, end.topic, [rule]);
  if (before.type !== 'ok' || (await send(admin, [policyCall(rule, path, 'ALWAYS_COMPATIBLE')]))) return refusal;
  try {
    const { signal } = sharedAbortController();
    return (await pollUntil(systemClock, isRegistered, { intervalMs: 250, timeoutMs: APPLY_MS, signal }))
      ? undefined
      : refusal;
  } finally {
    const restoring = { ...policyCall(rule, path, before.value.get(rule.name)), as: 'layout' } as const;
    required(await admin.classic.requests.change(restoring), `restoring the ${rule.name} of ${end.topic}`);
  }
}
