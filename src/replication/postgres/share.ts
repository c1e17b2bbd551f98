/** The lease of one node that sends. It needs no fence, because a topic with two senders costs only work. */
import { randomUUID } from 'node:crypto';
import { backgroundTimer, Sequence } from '../../platform/index.js';
import type { TopicShare } from '../index.js';
import { resultOf } from './connections.js';
import type { Parts } from './database.js';
import { type Node, ownerAmong } from './owners.js';

const RENEW_MS = 2_000;
/** A node may miss two renewals. */
const LEASE_MS = 3 * RENEW_MS;

export interface Lease extends TopicShare {
  /** Never rejects. If it fails, the lease expires. */
  leave(): Promise<void>;
}

export function takeShare({ connections, place: { schema, literal } }: Parts, name: string): Lease {
  const id = randomUUID();
  const nodes = `(SELECT coalesce(json_agg(json_build_object('id', id, 'name', name) ORDER BY id), '[]')
    FROM ${schema}.nodes WHERE expires_at > clock_timestamp())`;
  const renewal = `INSERT INTO ${schema}.nodes VALUES ('${id}', ${literal(name)}, clock_timestamp() + interval '${LEASE_MS} ms')
      ON CONFLICT (id) DO UPDATE SET expires_at = excluded.expires_at;
    DELETE FROM ${schema}.nodes WHERE id IN (
      SELECT id FROM ${schema}.nodes WHERE expires_at < clock_timestamp() FOR UPDATE SKIP LOCKED)`;
  // A late renewal must not bring back a lease that has ended.
  const steps = new Sequence();
  let cancelTimer: (() => void) | undefined;
  let leaving: Promise<void> | undefined;

  async function renew<Result>(andSelect: string): Promise<Result> {
    if (leaving !== undefined) throw new Error('this node has left');
    cancelTimer?.();
    try {
      return resultOf(await connections.script(`${renewal}; SELECT ${andSelect} AS result`));
    } finally {
      // The replication reads a long list less often than a lease needs. That read reports a failure.
      if (leaving === undefined) {
        cancelTimer = backgroundTimer(RENEW_MS, () => void steps.run(() => renew('1')).catch(() => undefined));
      }
    }
  }

  return {
    async listTopics() {
      const topics = `(SELECT coalesce(json_agg(name), '[]') FROM ${schema}.topics WHERE is_live)`;
      const [live, names] = await steps.run(() => renew<[Node[], string[]]>(`json_build_array(${nodes}, ${topics})`));
      return live.length === 1 ? names : names.filter((topic) => ownerAmong(live, topic)?.id === id);
    },
    async ownerOf(topic) {
      return ownerAmong(resultOf(await connections.script(`SELECT ${nodes} AS result`)), topic)?.name;
    },
    leave() {
      cancelTimer?.();
      leaving ??= steps
        .run(async () => void (await connections.script(`DELETE FROM ${schema}.nodes WHERE id = '${id}'`)))
        .catch(() => undefined);
      return leaving;
    },
  };
}
