/** The actions of applications and operators on an ordinary day. */
import { activeOf, type Segment } from '../broker/disk.js';
import { bucketsOf, type Change } from '../broker/layouts.js';
import { uses } from './features.js';
import { chosen, type Happening, type Kind } from './happening.js';
import type { Mix } from './mix.js';

const MAX_SEGMENTS = 5;

export const sourcesOf = ({ directions }: Mix): string[] => [...new Set(directions.map(([from]) => from))];
const hasConsumer = ({ consumer }: Mix) => consumer !== undefined;
const hasCommands = (mix: Mix) => uses(mix, 'commands');

function changeOfLayout(share: number, changes: (active: Segment[], happening: Happening) => Change[]): Kind {
  return {
    share,
    isSudden: true,
    apply(_, happening, broker) {
      const layout = broker.isUp ? broker.disk.scalables.get(happening.topic) : undefined;
      const change = layout && chosen(happening, changes(activeOf(layout), happening));
      if (change !== undefined) broker.controller.change(happening.topic, change, () => undefined);
    },
  };
}

/** True for the two halves of a range that splits of the whole ring lead to. */
function areHalves({ hashRange: low }: Segment, { hashRange: high }: Segment): boolean {
  const width = high.end + 1 - low.start;
  return low.end - low.start === high.end - high.start && low.start % width === 0;
}

export const WORK = {
  produce: {
    share: 1,
    ms: [10, 20_000],
    clusters: sourcesOf,
    apply: (world, { cluster, topic, ms, choice }) => world.producer(cluster).send(topic, 1 + (choice % 12), ms),
  },
  split: changeOfLayout(0.5, (active) =>
    active.length < MAX_SEGMENTS ? active.map(({ segmentId }) => ({ type: 'split', segmentIds: [segmentId] })) : [],
  ),
  merge: changeOfLayout(0.35, (active) =>
    active.flatMap((low, i): Change[] => {
      const high = active[i + 1];
      return high && areHalves(low, high) ? [{ type: 'merge', segmentIds: [low.segmentId, high.segmentId] }] : [];
    }),
  ),
  rebucket: changeOfLayout(0.15, (active) =>
    active.flatMap((one): Change[] =>
      bucketsOf(one) < 16 ? [{ type: 'rebucket', segmentIds: [one.segmentId], buckets: 2 * bucketsOf(one) }] : [],
    ),
  ),
  roll: {
    share: 0.3,
    apply(_, __, broker) {
      for (const topic of broker.loaded.values()) topic.roll();
    },
  },
  pauseConsumer: {
    share: 0.6,
    ms: [1_000, 200_000],
    asFrame: 1,
    fits: hasConsumer,
    apply: (world, { topic, ms }) => world.consumers.get(topic)?.pause(ms),
  },
  switch: {
    share: 0.8,
    fits: (mix) => hasConsumer(mix) && mix.move === undefined,
    apply: (world, { topic, choice }) => world.operator.switch(topic, choice),
  },
  failOver: {
    share: 0.5,
    fits: ({ follows }) => follows,
    apply: (world, { topic, choice }) => world.operator.failOver(topic, choice),
  },
  /** The command is killed when the time has passed. */
  cutOver: {
    share: 0.7,
    ms: [300, 100_000],
    fits: ({ move }) => move !== undefined,
    apply: (world, { topic, ms }) => world.cutovers.cutOver(topic, ms),
  },
  undo: {
    share: 0.7,
    fits: (mix) => uses(mix, 'undo'),
    apply: (world, { topic }) => world.cutovers.undo(topic),
  },
  newSchema: {
    share: 0.6,
    clusters: sourcesOf,
    fits: (mix) => uses(mix, 'schemas'),
    apply: (world, { cluster }) => world.producer(cluster).nextSchema(),
  },
  check: { share: 0.4, fits: hasCommands, apply: (world) => world.maintenance.check() },
  pause: {
    share: 0.4,
    ms: [1_000, 200_000],
    asFrame: 2,
    fits: hasCommands,
    apply: (world, happening) => world.maintenance.pause(happening),
  },
  acceptLoss: { share: 0.5, fits: hasCommands, apply: (world, { topic }) => world.maintenance.acceptLosses(topic) },
  reset: {
    share: 1,
    asStep: 3,
    fits: (mix) => uses(mix, 'resets'),
    apply: (world, happening) => world.maintenance.reset(happening),
  },
  verify: { share: 0.15, apply: (world, { topic }) => world.operator.verify(topic) },
} satisfies Record<string, Kind>;
