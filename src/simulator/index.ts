/**
 * Simulates clusters: the production code of replicators and layout controllers runs on simulated ports and a virtual clock. The
 * same seed always gives the same simulation. `testHost` runs that code on the ports of your own host. Needs `fast-check`.
 *
 * @packageDocumentation
 */
export { BrokenInvariant } from './broken-invariant.js';
export { type HostSetup, type OpenHost, testHost } from './host/index.js';
export { type SimulateOptions, type SimulationReport, simulate } from './simulate.js';
export { describeFailure, type SimulationFailure } from './simulation-failure.js';
export type { SimulatedMove, SimulationHappening, SimulationSchedule, SimulationSettings } from './worlds/schedule.js';
export {
  arbSimulationSchedule,
  runSimulation,
  type SettledWorld,
  SIMULATION_FAULTS,
  type SimulationFault,
  type SimulationScheduleOptions,
} from './worlds/simulation-schedule.js';
