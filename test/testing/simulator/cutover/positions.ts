/** The cursors of the subscriptions of a simulated move, and the store of its preparation. */

import { isLegacy } from '../../../../src/modules/layout/index.js';
import { type PartitionCursors, unionOf } from '../../../../src/supervisor/core/subscriptions/index.js';
import type { CutoverPorts } from '../../../../src/supervisor/ports/index.js';
import type { TopicPositions } from '../../../../src/supervisor/ports/private/index.js';
import type { Subscription } from '../cluster/subscription.js';
import type { End } from './application.js';
import type { Command } from './command.js';
import { countedTopic, ledgersIn } from './counted.js';
import type { Stage } from './stage.js';

type Ports = Omit<CutoverPorts, 'enter'>;

/** The stored preparation of each move, as JSON. */
const PREPARED = new WeakMap<Stage, string | undefined>();

export function withPreparation(stage: Stage, command: Command, ports: Ports): Ports {
  const on = (end: End) => {
    const shown = positionsOn(stage, command, ports, end);
    return stage[end].layout.active.every(isLegacy) ? shown : countedTopic(stage, command, shown, end);
  };
  const positions = {
    source: on('source'),
    destination: on('destination'),
    async create(names: readonly string[]) {
      for (const name of names) await ports.createSubscription(name);
    },
  };
  return {
    ...ports,
    // The ports of a host can lack the positions.
    ...(stage.chance(0.85) && { positions }),
    preparation: {
      load: () => command.ask('prepared', () => JSON.parse(PREPARED.get(stage) ?? 'null') ?? undefined),
      save: (progress) => command.change('prepare', () => void PREPARED.set(stage, JSON.stringify(progress))),
    },
  };
}

function positionsOn(stage: Stage, command: Command, ports: Ports, end: End): TopicPositions {
  return {
    cursors: () => command.ask('positions', () => cursorsOf(stage, end)),
    async hold(name) {
      const locked = await ports[end].lock(name);
      await locked.ends().catch(async (error: unknown) => {
        await locked.close();
        throw error;
      });
      return {
        ...locked,
        readBatches: (backlogs, visit) =>
          locked.read((partition, entry) => {
            if (entry.ackSet !== undefined && backlogs.has(partition)) visit(partition, entry);
          }),
      };
    },
  };
}

function cursorsOf(stage: Stage, end: End): ReadonlyMap<number, PartitionCursors> {
  stage.world.count('cursorsRead');
  const partitions = Array.from(stage[end].logs, ([partition, log]) => {
    const acknowledged = stage.applications.flatMap(({ name, [end]: subscription }) =>
      subscription === undefined ? [] : [[name, rangesOf(subscription, partition)] as const],
    );
    return [partition, { ledgers: ledgersIn(log), acknowledged: new Map(acknowledged) }] as const;
  });
  return new Map(partitions);
}

function rangesOf(subscription: Subscription, partition: number) {
  const all = subscription.deliveries().filter(({ segmentId }) => segmentId === partition);
  return unionOf(
    [],
    all.flatMap(({ entry, left }, i) =>
      left.length > 0 ? [] : [[all[i - 1]?.entry.position, entry.position] as const],
    ),
  );
}
