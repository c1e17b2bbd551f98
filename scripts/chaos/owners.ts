/** Checks a status document of isthmus against the layouts that the brokers report. */
import { type Segment, TOPIC } from './clusters.js';

/** The part of `/status.json` that a fault run reads. */
export interface Status {
  readonly topics: readonly {
    readonly topic: string;
    readonly directions: readonly {
      readonly from: string;
      readonly to: string;
      readonly segments: readonly {
        readonly segmentId: number;
        readonly state: string;
        readonly waitingFor?: string;
        readonly process?: string;
        readonly needsOperator?: boolean;
      }[];
    }[];
  }[];
}

/** Describes each active segment that has no working owner for a destination, and each sealed one that is not drained. */
export function unownedSegments(status: Status, layouts: ReadonlyMap<string, readonly Segment[]>): string[] {
  const directions = status.topics.find(({ topic }) => topic === TOPIC)?.directions ?? [];
  return [...layouts].flatMap(([from, segments]) =>
    [...layouts.keys()]
      .filter((to) => to !== from)
      .flatMap((to) => {
        const lines = directions.find((one) => one.from === from && one.to === to)?.segments;
        return segments.flatMap(({ segmentId, state }) => {
          const line = lines?.find((one) => one.segmentId === segmentId);
          const isOwned = line?.process !== undefined && line.needsOperator !== true;
          if (state === 'SEALED' ? line?.state === 'drained' : isOwned) return [];
          const seen =
            line === undefined ? 'is not in the status' : `is ${line.state}, and waits for: ${line.waitingFor}`;
          return [`the ${state.toLowerCase()} segment ${segmentId} of ${from} -> ${to} ${seen}`];
        });
      }),
  );
}
