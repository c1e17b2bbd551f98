/** `replicateCluster` with default options, on stores in memory: three loads beside their goals, and its CPU time for a batch. */
import { backlogRows } from './cluster/backlog.js';
import { idleRows } from './cluster/idle.js';
import { outageRows } from './cluster/outage.js';
import { quietRows } from './cluster/quiet.js';
import type { Row } from './harness.js';

export async function clusterRows(): Promise<Row[]> {
  const rows: Row[] = [];
  for (const load of [idleRows, outageRows, quietRows, backlogRows]) rows.push(...(await load()));
  return rows;
}
