/** Continues with the table `isthmus_windows` of a release. test/fixtures/releases/write-destination.mjs wrote it. */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { openPostgresDestination } from 'isthmus/adapters/postgres';
import { forwardTopic } from 'isthmus/forwarding';
import pg from 'pg';
import { describe, expect, it, onTestFinished } from 'vitest';
import { startPostgres } from '../../../scripts/postgres/server.js';
import { RELEASES } from '../../../scripts/releases.js';
import * as positions from '../../../src/forwarding/kafka/decide/positions.js';
import { copyIds, storedIds } from '../../upgrades/sample-destination.js';

describe.each(RELEASES.slice(9))('the PostgreSQL destination of release %s', (release) => {
  it.each([[['single']], [['first', 'second']]])('a copy into the databases %s continues exactly', async (names) => {
    const server = await startPostgres();
    onTestFinished(server.stop);
    const pools: pg.Pool[] = [];
    for (const name of names) {
      const pool = new pg.Pool({ connectionString: await server.createDatabase(name) }).on('error', () => undefined);
      onTestFinished(() => pool.end());
      const dump = new URL(`../../fixtures/releases/${release}/destination-${name}.sql.gz`, import.meta.url);
      await pool.query(`${gunzipSync(readFileSync(dump))}; RESET ALL`);
      pools.push(pool);
    }
    expect((await storedIds(pools)).flat()).toHaveLength(25);

    await copyIds({ ...positions, forwardTopic, openPostgresDestination }, pools, 50);

    const stored = await storedIds(pools);
    expect(stored.flat().sort((a, b) => a - b)).toEqual([...Array(50).keys()]);
    // Each of the seven keys has stayed in its database.
    expect(stored.flatMap((ids) => [...new Set(ids.map((id) => id % 7))])).toHaveLength(7);
  });
});
