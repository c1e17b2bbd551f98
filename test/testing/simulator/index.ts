/** What the tests call in a bundle of the simulator, which `test/mutants/mutated.ts` builds. */
export { simulate } from './simulate.js';
export { describeFailure } from './simulation-failure.js';
export { runSimulation, SIMULATION_FAULTS } from './worlds/simulation-schedule.js';
