/** Judges where a process runs, relative to a direction. `near` is the cluster beside the process; undefined if it is unknown. */

interface DirectionEnds {
  readonly from: string;
  readonly to: string;
}

/** Returns 0 beside the source, 2 beside a third cluster, and 1 otherwise. The processes with the lowest number do the work. */
export function distanceOf(near: string | undefined, { from, to }: DirectionEnds): number {
  if (near === from) return 0;
  return near === undefined || near === to ? 1 : 2;
}

/** Explains why a process beside `near` sends bytes of a direction over links twice. Undefined if it does not. */
export function detourOf(
  near: string,
  { from, to }: DirectionEnds,
  directions: readonly (readonly [from: string, to: string])[],
): string | undefined {
  if (near === from) return undefined;
  if (near !== to) return `each entry travels from ${from} to a process beside ${near}, and only then to ${to}`;
  if (!directions.some(([, destination]) => destination === from)) return undefined;
  return `a process beside ${to} also fetches the copies that ${from} has received, only to drop them`;
}
