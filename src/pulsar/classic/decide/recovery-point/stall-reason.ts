/** Says why Pulsar's replicator stands still. A broker writes the error only into its log, so this goes by the statistics. */

/** One partition on one cluster. */
export interface ReplicatorSigns {
  /** The clusters to which its replicators are connected. */
  readonly connectedTo: readonly string[];
  readonly isQuotaFull: boolean;
  readonly hasTransactions: boolean;
}

export interface StallReason {
  readonly isConnected: boolean;
  readonly cause: string;
  readonly remedy: string;
}

/** `destination` is undefined if that cluster lacks the partition, and a text if it does not answer. */
export function stallReason(
  { from, to }: { readonly from: string; readonly to: string },
  source: ReplicatorSigns,
  destination: ReplicatorSigns | string | undefined,
): StallReason {
  const isConnected = source.connectedTo.includes(to);
  const reason = (more: string, remedy: string) => ({
    isConnected,
    cause: `it is ${isConnected ? '' : 'not '}connected${more}`,
    remedy,
  });
  if (typeof destination === 'string') return reason(`, and ${to} does not answer (${destination})`, `repair ${to}`);
  if (destination === undefined)
    return reason(
      `, and ${to} lacks the topic or that partition`,
      `create it on ${to}, and then unload the topic on ${from}`,
    );
  if (!isConnected && destination.isQuotaFull)
    return reason(
      `, and the backlog quota on ${to} is full`,
      `raise the quota on ${to}, or reduce the largest backlog there`,
    );
  if (!isConnected)
    return reason(
      '',
      `the log of the broker on ${from} has the error. Check its route to ${to}, and its permissions and the limit on producers there`,
    );
  if (source.hasTransactions) return reason(`, and ${from} has an open transaction`, 'commit or abort the transaction');
  return reason(
    ', but nothing is confirmed',
    `look into the log of the broker on ${from} for a refused schema or a dead link, and unload the topic there`,
  );
}
