/**
 * Ends a redirection that version 0.3.0 has left unfinished. That version sent clients on with Pulsar's mark of a migrated
 * namespace (PIP-188), which loses messages. A broker names the other cluster, but never answers the Subscribe. When that request
 * times out, a Java consumer clears its receiver queue, and the destination does not deliver those messages again. The mark
 * applies to every client, so it cannot send producers on and keep consumers out.
 */

import { allEnded } from '../../../platform/index.js';
import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import type { PulsarAdmin } from '../admin/index.js';
import { directionNames, required } from '../topic/index.js';
import type { MoveEnds } from './cutover.js';
import { MoveRecords } from './record.js';

export interface UnfinishedRedirection {
  /** True if a namespace has the mark. Clients may have followed it, and its topics cannot be read or fenced. */
  readonly isMarked: boolean;
  /** Removes the marks, and then the records. It is safe to repeat. */
  end(): Promise<void>;
}

/** A mark counts only if a move in its namespace has the record of a redirection, because operators can set one too. */
export async function unfinishedRedirection(moves: readonly MoveEnds[]): Promise<UnfinishedRedirection | undefined> {
  const begun = await those(moves, (ends) => recordsOf(ends).isRedirected());
  if (begun.length === 0) return undefined;
  const namespaces = new Map(begun.map(({ move, from }) => [namespaceOf(move.topic), from.admin]));
  const marked = await those(
    [...namespaces],
    async ([namespace, admin]) => required(await admin.namespacePolicies(namespace), namespace).migrated === true,
  );
  return {
    isMarked: marked.length > 0,
    async end() {
      for (const [namespace, admin] of marked) await removeMark(admin, namespace);
      await allEnded(begun.map((ends) => recordsOf(ends).removeRedirection()));
    },
  };
}

function recordsOf({ move, to, subscriptionPrefix }: MoveEnds): MoveRecords {
  return new MoveRecords(to.state, directionNames(subscriptionPrefix, move).store);
}

async function those<One>(all: readonly One[], isSo: (one: One) => Promise<boolean>): Promise<readonly One[]> {
  const answers = await allEnded(all.map(isSo));
  return all.filter((_, index) => answers[index]);
}

async function removeMark(admin: PulsarAdmin, namespace: string): Promise<void> {
  const path = `namespaces/${namespace.split('/').map(encodeURIComponent).join('/')}/migration`;
  required(await admin.classic.requests.change({ method: 'POST', path, as: 'layout', body: false }), path);
}
