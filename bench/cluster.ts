/** `replicateCluster` with default options, on stores in memory: three loads beside their goals, and its CPU time for a batch and for each call. */
import { backlogRows } from './cluster/backlog.js';
import { featureRows } from './cluster/features.js';
import { idleRows } from './cluster/idle.js';
import { outageRows } from './cluster/outage.js';
import { quietRows } from './cluster/quiet.js';

export const clusterSuites = {
  clusterIdle: idleRows,
  clusterOutage: outageRows,
  clusterQuiet: quietRows,
  clusterBacklog: backlogRows,
  clusterFeatures: featureRows,
};
