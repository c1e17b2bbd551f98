/** Checks Pulsar clusters, their policies and their topics before they are replicated or moved. It changes nothing. */
import type { Operations } from '../../../ports/index.js';
import type { PulsarConnection } from '../cluster/connection.js';
import { pulsarOperations } from '../cluster/operations.js';
import { checkClusters } from './clusters.js';

export function allOperations(clusters: ReadonlyMap<string, PulsarConnection>, subscriptionPrefix: string): Operations {
  return {
    ...pulsarOperations(clusters, subscriptionPrefix),
    check: (selection) => checkClusters(selection, clusters),
  };
}
