/**
 * Keeps the connections of a pool on the primary. After a switchover, the former primary can stay writable, and then no
 * call fails. Only a new connection shows where the address leads now. But a new connection may be impossible, as after
 * a change of the password, so a connection is closed only when another server is known to be the primary.
 */
import type pg from 'pg';
import { after, systemClock } from '../../platform/index.js';
import { type ClientPool, close, connectionOf, connectWithin, identify, ignoreError, type Reached } from './clients.js';
import { probe } from './probe.js';

const PROBE_EVERY_MS = 30_000;
/** A probe that hangs keeps the process alive, so it may not take the whole of a long timeout. */
const PROBE_TIMEOUT_MS = 10_000;
/** The longest time for which a call waits for a probe, or for a connection that was on a former primary. */
const PATIENCE_MS = 1_000;

interface Probing {
  readonly result: Promise<Reached | undefined>;
  /** The same, but undefined once the patience has ended, although the probe goes on. */
  readonly inTime: Promise<Reached | undefined>;
}

const byPool = new WeakMap<ClientPool, Primary>();

/** All storages and destinations of a pool share one probe, and move together. */
export function primaryOf(pool: ClientPool): Primary {
  const primary = byPool.get(pool) ?? new Primary(pool);
  byPool.set(pool, primary);
  return primary;
}

export class Primary {
  /** Each is called when another server has become the primary. */
  readonly watchers = new Set<() => void>();
  #current: string | undefined;
  readonly #former = new Set<string>();
  /** The server that each connection has reached last. */
  readonly #servers = new WeakMap<object, string>();
  #probedAtMs = systemClock.now();
  #probing: Probing | undefined;
  /** True if the last probe has reached a primary, and no new connection has reached a standby since. */
  #leadsToPrimary = false;
  /** True if the last probe has outlasted the patience, as behind a full pooler. Calls do not wait for the next one. */
  #wasLate = false;
  /** False until the pool has counted a connection. The `totalCount` of a wrapper may always be 0. */
  #hasCounted = false;

  constructor(private readonly pool: ClientPool) {}

  /** Takes a client whose session is set up, and closes the clients of other servers than the primary that it meets. */
  async borrow(
    timeoutMs: number,
    take: () => Promise<pg.PoolClient> = () => connectWithin(this.pool, timeoutMs),
  ): Promise<pg.PoolClient> {
    // The next connection of an empty pool is new, so it shows where the address leads.
    if (this.#hasCounted && this.pool.totalCount === 0) this.#probedAtMs = systemClock.now();
    else if (this.#probing !== undefined || systemClock.now() - this.#probedAtMs >= PROBE_EVERY_MS) {
      const { inTime } = this.#probe(timeoutMs);
      if (!this.#wasLate) await inTime;
    }
    // So many connections may be older than this call, although they were never used here.
    for (let unseen = this.pool.totalCount; ;) {
      const client = await take();
      this.#hasCounted ||= this.pool.totalCount > 0;
      const server = this.#servers.get(connectionOf(client));
      if (server !== undefined && server === this.#current) return client;
      client.on('error', ignoreError);
      const mayBeOld = server !== undefined || unseen-- > 0;
      const isUsable = await this.#check(client, mayBeOld, timeoutMs).catch((error: unknown) => {
        close(client);
        throw error;
      });
      if (isUsable) {
        client.off('error', ignoreError);
        return client;
      }
      // This ends the loop even if a wrapper does not close the client.
      this.#servers.delete(connectionOf(client));
      close(client);
    }
  }

  /** True if a new connection has just reached a primary. It waits for the whole probe, because a distant server is always slow. */
  async canReconnect(timeoutMs: number): Promise<boolean> {
    return (await this.#probe(timeoutMs).result)?.isStandby === false;
  }

  /** Returns false if the client leads to a former primary, or to a standby that the address has left. */
  async #check(client: pg.PoolClient, mayBeOld: boolean, timeoutMs: number): Promise<boolean> {
    const reached = await this.#identify(client, timeoutMs);
    if (reached === undefined) return false;
    const { server, isStandby } = reached;
    this.#servers.set(connectionOf(client), server);
    if (isStandby) {
      // While the address leads to a standby, a write fails there with an error that names the cause.
      if (!mayBeOld) this.#leadsToPrimary = false;
      return !this.#leadsToPrimary;
    }
    if (mayBeOld && this.#current !== undefined && server !== this.#current) {
      // The host may have opened this connection before a switchover that was never seen here.
      const isReplaced = this.#former.has(server) || (await this.#probe(timeoutMs).inTime)?.isStandby === false;
      if (isReplaced) return server === this.#current;
    }
    this.#moveTo(server);
    return true;
  }

  /** A known connection is asked again, because a pooler keeps it open while its server restarts or is replaced. */
  #identify(client: pg.PoolClient, timeoutMs: number): Promise<Reached | undefined> {
    const last = this.#servers.get(connectionOf(client));
    if (last === undefined || !this.#former.has(last)) return identify(client, timeoutMs);
    // The former primary may be gone.
    return identify(client, patienceOf(timeoutMs)).catch(() => undefined);
  }

  #probe(timeoutMs: number): Probing {
    if (this.#probing !== undefined) return this.#probing;
    const result = this.#runProbe(timeoutMs);
    const inTime = new Promise<Reached | undefined>((resolve) => {
      let isLate = false;
      const cancel = after(systemClock, patienceOf(timeoutMs), () => {
        isLate = true;
        this.#wasLate = true;
        resolve(undefined);
      });
      void result.then((reached) => {
        cancel();
        this.#wasLate = isLate;
        resolve(reached);
      });
    });
    this.#probing = { result, inTime };
    return this.#probing;
  }

  async #runProbe(timeoutMs: number): Promise<Reached | undefined> {
    const before = this.#current;
    const isKnown = (client: pg.PoolClient): boolean => this.#servers.has(connectionOf(client));
    const reached = await probe(this.pool, isKnown, Math.min(timeoutMs, PROBE_TIMEOUT_MS));
    this.#probing = undefined;
    this.#probedAtMs = systemClock.now();
    this.#leadsToPrimary = reached?.isStandby === false;
    // A slow probe must not undo a move that a later connection has shown.
    if (reached?.isStandby === false && this.#current === before) this.#moveTo(reached.server);
    return reached;
  }

  /** All connections move together. Otherwise, calls would alternate between two servers with different data. */
  #moveTo(server: string): void {
    const before = this.#current;
    this.#current = server;
    this.#former.delete(server);
    if (before === undefined || before === server) return;
    this.#former.add(before);
    for (const onMoved of this.watchers) onMoved();
  }
}

/** Most of the timeout is left for the call itself. */
function patienceOf(timeoutMs: number): number {
  return Math.min(PATIENCE_MS, timeoutMs / 3);
}
