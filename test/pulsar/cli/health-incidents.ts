/** Incidents on simulated clusters, seen as an operator sees them: through the status, the metrics and the log of the program. */

import { eventLine } from '../../../src/pulsar/cli/commands/run/event-text.js';
import { metricsText } from '../../../src/pulsar/cli/status/index.js';
import { suggester } from '../../../src/pulsar/cli/suggest.js';
import type { ProblemCode } from '../../../src/supervisor/core/health/index.js';
import type { Fault } from '../../testing/simulator/health/ports.js';
import { HealthWorld } from '../../testing/simulator/health/world.js';

export interface Incident {
  readonly what: string;
  readonly fault: Fault | 'pause';
  /** True if the fault is there before the process starts. Otherwise it begins while the topic is idle. */
  readonly isFirst?: boolean;
  /** The problems after seven minutes, the worst first, each with its alert and a part of its cause. */
  readonly problems: readonly (readonly [code: ProblemCode, alert: string, cause: string])[];
  readonly state: 'behind' | 'unknown';
}

export const INCIDENTS: readonly Incident[] = [
  {
    what: 'a dispatch rate limits the source',
    fault: 'dispatchRate',
    problems: [['lagging', 'IsthmusLagging', 'dispatch rate']],
    state: 'behind',
  },
  {
    what: 'an operator pauses an idle topic',
    fault: 'pause',
    problems: [
      ['paused', 'IsthmusWarning', 'an operator'],
      ['lagging', 'IsthmusLagging', 'waits for an operator: paused'],
    ],
    state: 'behind',
  },
  {
    what: 'the destination is down at the start',
    fault: 'destinationDown',
    isFirst: true,
    problems: [['clusterUnusable', 'IsthmusNotReplicated', 'ECONNREFUSED']],
    state: 'behind',
  },
  {
    what: 'the destination refuses the producer',
    fault: 'producerRefused',
    problems: [['destinationUnwritable', 'IsthmusBlocked', 'max producers limit']],
    state: 'behind',
  },
  {
    what: 'the source refuses the consumer',
    fault: 'consumerRefused',
    problems: [['sourceUnreadable', 'IsthmusBlocked', 'max consumers limit']],
    state: 'behind',
  },
  {
    what: 'the link to the destination swallows everything',
    fault: 'silentLink',
    problems: [
      ['stalled', 'IsthmusBlocked', 'nothing is replicated'],
      ['lagging', 'IsthmusLagging', 'remote segment'],
    ],
    state: 'behind',
  },
  {
    what: 'the source delivers nothing and reports no error',
    fault: 'openTransaction',
    isFirst: true,
    problems: [
      ['stalled', 'IsthmusBlocked', 'open transaction'],
      ['lagging', 'IsthmusLagging', 'open transaction'],
    ],
    state: 'behind',
  },
  {
    what: 'a foreign consumer has locked the segments',
    fault: 'segmentsLocked',
    isFirst: true,
    problems: [
      ['stalled', 'IsthmusBlocked', 'no process makes progress'],
      ['lagging', 'IsthmusLagging', 'no process makes progress'],
    ],
    state: 'behind',
  },
  {
    what: 'the source does not answer requests for its backlog',
    fault: 'statisticsHang',
    problems: [['lagUnknown', 'IsthmusCritical', 'does not answer']],
    state: 'unknown',
  },
];

/** Starts one process, and records its log. */
export function watched(world: HealthWorld) {
  const { supervisor } = world.start();
  const log: string[] = [];
  void (async () => {
    for await (const event of supervisor) {
      const [, { level, code } = { level: '', code: '' }] = eventLine(event, suggester(), world.clock.nowMs) ?? [];
      if (event.type === 'problem') log.push(`${level} ${code}`);
    }
  })();
  const scrape = metricsText({ replicators: () => supervisor.replicators(), health: () => supervisor.health() });
  return { supervisor, log, scrape };
}

/** Lets an incident last for some minutes, and scrapes the metrics once a minute. */
export async function play({ fault, isFirst = false }: Incident, minutes: number) {
  const world = new HealthWorld(1, true);
  const set = (isOn: boolean) => (fault === 'pause' ? world.pause(isOn) : world.set(fault, isOn));
  if (isFirst) set(true);
  const process = watched(world);
  await world.timeline.advance(isFirst ? 0 : 60_000);
  set(true);
  world.write(20 * minutes);
  const scrapes: string[] = [];
  for (let minute = 0; minute < minutes; minute++) {
    await world.timeline.advance(60_000);
    scrapes.push(process.scrape());
  }
  return { ...process, world, scrapes, end: () => set(false) };
}
