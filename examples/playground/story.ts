/** A tour of the playground: what each step changes, and what there is to see. */
import type { World } from './world.js';

export interface Step {
  readonly text: string;
  /** Milliseconds of simulated time until the next step. */
  readonly ms: number;
  act?(world: World): void;
}

const first = (world: World, name: string) => world.clusters.get(name)?.layout.active[0]?.segmentId ?? 0;

export const STORY: readonly Step[] = [
  {
    text: 'Both clusters have the same segments (columns) and buckets (rows). A batch holds messages of one bucket, so it fits on the other cluster and is copied verbatim.',
    ms: 6_000,
  },
  {
    text: 'east splits its first segment. Batches from west no longer fit there: isthmus opens them and re-batches their messages (orange), so that each key stays in one bucket.',
    ms: 4_000,
    act: (world) => world.split('east', first(world, 'east')),
  },
  {
    text: 'The clusters exchange their layouts. west adds the new boundary too, and batches are copied verbatim again.',
    ms: 7_000,
  },
  {
    text: 'The link is cut. Both clusters continue alone: west splits another segment, east adds buckets. Batches wait.',
    ms: 7_000,
    act(world) {
      world.setCut('west', true);
      world.split('west', world.clusters.get('west')?.layout.active.at(-1)?.segmentId ?? 0);
      world.setBuckets('east', first(world, 'east'), 4);
    },
  },
  {
    text: 'The link is back. Each cluster takes over the boundaries of the other, and the waiting batches arrive. No leader decides this.',
    ms: 13_000,
    act: (world) => world.setCut('west', false),
  },
  {
    text: 'east does not need its first boundary any more. west still does, so the boundary stays.',
    ms: 6_000,
    act: (world) => world.merge('east', 0x4000),
  },
  {
    text: 'west does not need it either. Now the two segments are merged on both clusters.',
    ms: 10_000,
    act: (world) => world.merge('west', 0x4000),
  },
];
