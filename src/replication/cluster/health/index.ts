/** The status of the whole replication, with its verdict. */
export { clusterStatus } from './cluster-status.js';
