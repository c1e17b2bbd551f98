/** Every combination of local and remote topic that can be created on released brokers, with the expected decision. */
import type { LocalKind, RemoteKind } from '../../../src/supervisor/core/topic-creation/index.js';
import {
  exceeding,
  halfMade,
  lacking,
  type Make,
  mixed,
  nothing,
  orphans,
  partitions,
  plain,
  scalable,
  together,
} from './topic-creation-stage.js';

export const LOCALS = {
  nonPartitioned: plain,
  partitioned: partitions(3),
  scalable: scalable(2),
} as const satisfies { readonly [kind in LocalKind]?: Make };

export const both = together(scalable(2), plain);

/** For each kind of remote topic, a function that creates such a topic. */
export const REMOTES: { readonly [kind in RemoteKind]?: Make } = {
  missing: nothing,
  mixed,
  both,
  scalablePartial: halfMade,
  nonPartitioned: plain,
  partitioned: partitions(2),
  orphans: orphans(1),
  scalable: scalable(2),
  equal: partitions(3),
  equalAbsent: lacking(3, 1),
  equalBeyond: exceeding(3, 4),
  smaller: partitions(2),
  smallerBeyond: exceeding(2, 4),
  larger: partitions(5),
  orphansBelow: orphans(2),
  orphansAbove: orphans(3),
  sameSegments: scalable(2),
  otherSegments: scalable(4),
};

/**
 * Test cases for automatic topic creation. Each row has the kinds of the local and the remote topic, the expected decisions with
 * creation off and on, and the expected admin requests.
 */
export const CELLS: readonly [keyof typeof LOCALS, RemoteKind, off: string, on?: string, calls?: readonly string[]][] =
  [
    ['nonPartitioned', 'missing', 'wait topicMissing', 'replicate sameShape', ['PUT persistent/X']],
    ['nonPartitioned', 'nonPartitioned', 'replicate sameShape'],
    ['nonPartitioned', 'partitioned', 'stop typeMismatch'],
    ['nonPartitioned', 'orphans', 'stop orphansWithoutRecord'],
    ['nonPartitioned', 'scalable', 'stop kindMismatch'],
    ['nonPartitioned', 'mixed', 'stop mixed'],
    ['nonPartitioned', 'both', 'stop both'],
    ['nonPartitioned', 'scalablePartial', 'stop scalablePartial'],
    ['partitioned', 'missing', 'wait topicMissing', 'replicate sameShape', ['PUT persistent/X/partitions']],
    ['partitioned', 'nonPartitioned', 'stop typeMismatch'],
    ['partitioned', 'equal', 'replicate sameShape'],
    [
      'partitioned',
      'equalAbsent',
      'wait partitionsAbsent',
      'replicate sameShape',
      ['POST persistent/X/createMissedPartitions'],
    ],
    ['partitioned', 'equalBeyond', 'replicate orphansBeyond'],
    ['partitioned', 'smaller', 'stop partitionMismatch'],
    ['partitioned', 'smallerBeyond', 'stop orphansBeyond'],
    ['partitioned', 'larger', 'stop partitionMismatch'],
    [
      'partitioned',
      'orphansBelow',
      'wait orphansWithoutRecord',
      'replicate sameShape',
      ['PUT persistent/X/partitions'],
    ],
    ['partitioned', 'orphansAbove', 'stop orphansAboveCount'],
    ['partitioned', 'scalable', 'stop kindMismatch'],
    ['partitioned', 'mixed', 'stop mixed'],
    ['partitioned', 'both', 'stop both'],
    ['partitioned', 'scalablePartial', 'stop scalablePartial'],
    ['scalable', 'missing', 'wait topicMissing', 'replicate sameShape', ['PUT scalable/X?numInitialSegments=2']],
    ['scalable', 'nonPartitioned', 'stop kindMismatch'],
    ['scalable', 'partitioned', 'stop kindMismatch'],
    ['scalable', 'orphans', 'stop kindMismatch'],
    ['scalable', 'sameSegments', 'replicate sameShape'],
    ['scalable', 'otherSegments', 'replicate layoutsDiffer'],
    ['scalable', 'mixed', 'stop mixed'],
    ['scalable', 'both', 'stop both'],
    ['scalable', 'scalablePartial', 'stop scalablePartial'],
  ];
