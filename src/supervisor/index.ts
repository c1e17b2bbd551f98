/** Assembles the published supervisor: that of `runtime`, with the classic topics as its job. */
import { classicJob } from '../pulsar/classic/index.js';
import type { Supervisor, SupervisorOptions, SupervisorPorts } from '../runtime/supervisor/index.js';
import { supervisorWith } from '../runtime/supervisor/index.js';

/**
 * Creates a supervisor, which replicates many topics between clusters: it runs their replicators and layout controllers, and
 * reports problems. It does nothing until it is started. Throws `invalidArgument` for invalid clusters or settings.
 *
 * @example
 * ```ts
 * const supervisor = createSupervisor({ clusters: [east, west] }, { topics: { orders: {} } });
 * supervisor.start();
 * for await (const event of supervisor) if (event.type === 'problem') console.log(event.change, event.problem);
 * ```
 */
export function createSupervisor(ports: SupervisorPorts, options: SupervisorOptions): Supervisor {
  return supervisorWith(ports, options, classicJob);
}
