/**
 * Moves the connections of a storage to the new primary after a switchover. The old primary can stay writable, and then
 * no call fails. Only a new connection shows where the address leads now.
 */
import type { Clock } from '../../ports/index.js';
import type { Pool, Session } from './pool.js';

/** A connection is replaced so long after it was opened, in milliseconds. */
const LIFETIME_MS = 30_000;
/** A promoted replica has the system identifier of its primary, but its own start time. */
const SERVER = 'SELECT extract(epoch FROM pg_postmaster_start_time())::text AS server';

interface Origin {
  readonly server: string | undefined;
  readonly sinceMs: number;
}

/** `onMoved` is called when a new connection has reached another server than the connection before. */
export function followingSwitchovers(pool: Pool, clock: Pick<Clock, 'now'>, onMoved: () => void): Pool {
  const origins = new WeakMap<object, Origin>();
  let newest: Origin | undefined;

  async function identify(session: Session, sinceMs: number): Promise<Origin> {
    const { rows } = await session.query<{ server: string }>(SERVER).catch((error: unknown) => {
      session.release(true);
      throw error;
    });
    const origin = { server: rows[0]?.server, sinceMs };
    origins.set(session.connection, origin);
    // An older connection does not show where the address leads now.
    if (newest !== undefined && sinceMs < newest.sinceMs) return origin;
    if (newest !== undefined && newest.server !== origin.server) onMoved();
    newest = origin;
    return origin;
  }

  async function connect(): Promise<Session> {
    for (;;) {
      const session = await pool.connect();
      const known = origins.get(session.connection);
      const sinceMs = known?.sinceMs ?? session.openedAtMs ?? clock.now();
      if (clock.now() - sinceMs < LIFETIME_MS) {
        const { server } = known ?? (await identify(session, sinceMs));
        // All connections move together. Otherwise, calls would alternate between two servers with different data.
        if (server === newest?.server) return session;
      }
      session.release(true);
    }
  }

  return { ...pool, connect };
}
