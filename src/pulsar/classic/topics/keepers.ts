interface Pair {
  readonly from: string;
  readonly to: string;
}

/** The names of the audit's subscriptions on the source and on the destination, without the prefix. */
export function keepersOf({ from, to }: Pair) {
  return { source: `to-${to}`, destination: `from-${from}` };
}

/** The reverse of `keepersOf`, for a subscription on `cluster`. */
export function directionOfKeeper(cluster: string, keeper: string): Pair | undefined {
  const [, side, other] = /^(to|from)-(.+)$/.exec(keeper) ?? [];
  if (other === undefined) return undefined;
  return side === 'to' ? { from: cluster, to: other } : { from: other, to: cluster };
}
