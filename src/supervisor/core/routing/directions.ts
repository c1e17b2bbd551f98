/** Finds the directions that a set of directions lacks. */

/** The cluster `to` gets the messages of `via`, but not those of `from`, although `via` gets or should get them. */
export interface MissingDirection {
  readonly from: string;
  readonly via: string;
  readonly to: string;
}

/**
 * Returns the pairs of clusters that are connected only through other clusters. Copies are never sent on, so with `a -> b` and
 * `b -> c`, the messages of `a` do not reach `c`. Adding all returned directions leaves none missing.
 */
export function missingDirections(
  directions: readonly (readonly [from: string, to: string])[],
): readonly MissingDirection[] {
  const destinationsOf = (cluster: string) => directions.flatMap(([from, to]) => (from === cluster ? [to] : []));
  const missing: MissingDirection[] = [];
  for (const from of new Set(directions.map(([source]) => source))) {
    const reached = new Set([from, ...destinationsOf(from)]);
    for (const via of reached) {
      for (const to of destinationsOf(via)) {
        if (!reached.has(to)) missing.push({ from, via, to });
        reached.add(to);
      }
    }
  }
  return missing;
}
