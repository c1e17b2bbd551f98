/** The host can use a connection of its pool for hours before a storage first gets it. */
import type pg from 'pg';
import { systemClock } from '../../platform/index.js';

const openedAtMs = new WeakMap<object, number>();
/** All storages on a pool share one listener, because Node.js warns of more than ten. */
const watched = new WeakSet<object>();

/** Returns a function for the time when a connection was opened. Those that are already open count from now. */
export function watchOpeningTimes(pool: pg.Pool): (client: object) => number | undefined {
  // A wrapper of a pool may have no events. So only a limited number of unknown connections count as earlier ones.
  if (!watched.has(pool)) pool.on?.('connect', (client) => openedAtMs.set(client, systemClock.now()));
  watched.add(pool);
  const startMs = systemClock.now();
  let earlier = pool.totalCount;
  return (client) => {
    if (!openedAtMs.has(client) && earlier > 0) {
      earlier--;
      openedAtMs.set(client, startMs);
    }
    return openedAtMs.get(client);
  };
}
