/** Completes the answers about a partitioned topic. A broker answers with status 200, and omits each partition that it could not ask. */
import { z } from 'zod';
import { byName, COUNT, objectOf, reader } from './answers.js';
import type { AdminResult } from './types.js';

type Statistics = Readonly<Record<string, unknown>>;

interface Reported {
  readonly count: number;
  readonly partitions: ReadonlyMap<number, Statistics>;
}

const answerIn = reader(
  z.object({ metadata: z.object({ partitions: COUNT }), partitions: byName(z.unknown().transform(objectOf)) }),
);

/** Reads `partitioned-stats` or `partitioned-internalStats`. */
export function byPartition(value: unknown): Reported {
  const { metadata, partitions } = answerIn(value);
  const known = [...partitions].flatMap(([name, one]) => {
    const [, index] = /-partition-(\d+)$/.exec(name) ?? [];
    return index === undefined ? [] : [[Number(index), one] as const];
  });
  return { count: metadata.partitions, partitions: new Map(known) };
}

/** Asks each omitted partition itself. Only one that does not exist stays out, unless `onOmitted` accepts the failures. */
export async function withOmitted(
  { count, partitions }: Reported,
  read: (partition: number) => Promise<AdminResult<Statistics>>,
  onOmitted?: (reason: string) => void,
): Promise<AdminResult<Reported['partitions']>> {
  const omitted = Array.from({ length: count }, (_, id) => id).filter((id) => !partitions.has(id));
  const all = new Map(partitions);
  for (const [id, one] of await Promise.all(omitted.map(async (id) => [id, await read(id)] as const))) {
    if (one.type === 'ok') all.set(id, one.value);
    else if (one.type !== 'notFound') {
      const reason = `partition ${id} cannot be read: ${one.reason}`;
      if (onOmitted === undefined) return { type: one.type, reason };
      onOmitted(reason);
    }
  }
  return { type: 'ok', value: all };
}
