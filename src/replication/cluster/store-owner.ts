/** The record of a cluster names that cluster, which proves a wrong name or a wrong store. */
import { IsthmusError, show } from '../../modules/errors.js';

/** Throws only if the result of `loadState` names another cluster. A receiver and a reader need nothing else of the record. */
export function checkOwner(text: unknown, cluster: string): void {
  let owner: unknown;
  try {
    owner = JSON.parse(String(text)).cluster;
  } catch {
    return;
  }
  checkOwnerName(owner, cluster);
}

export function checkOwnerName(owner: unknown, cluster: string): void {
  if (typeof owner !== 'string' || owner === cluster) return;
  throw new IsthmusError(
    'invalidState',
    `the store belongs to the cluster ${show(owner)}, and options.cluster is ${show(cluster)}. Correct the name or the ` +
      `address of the store. If you have renamed the cluster on purpose, and its old name has sent all its messages, give ` +
      `each peer startAt: 'latest', and delete the record of saveState. Start a further cluster on an empty store, ` +
      'because on a copy it would get messages twice',
  );
}
