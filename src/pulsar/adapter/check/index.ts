/** Checks Pulsar clusters, their policies and their topics before they are replicated or moved. It changes nothing. */
export { checkClusters } from './clusters.js';
