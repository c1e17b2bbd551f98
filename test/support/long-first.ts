import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** The files that take longest. Those that start brokers of their own are spread out, because together they overload two cores. */
const LONG = [
  'sweep simulator/simulation worlds scalable-standby standby/standby switching stories',
  'gate/verify deployments limits takeovers losses moves gate/upgrades gate/back-in-time gate/move-replicated gate/repair',
  'scenarios switch messages recreated outages policies mesh',
].flatMap((names) => names.split(' '));

function placeOf({ moduleId }: TestSpecification): number {
  const at = LONG.findIndex((name) => moduleId.includes(`/${name}.`));
  return at < 0 ? LONG.length : at;
}

/** Starts the longest test files first. Otherwise, a slow file may start last and run alone. */
export class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return [...files].sort((one, other) => placeOf(one) - placeOf(other) || one.moduleId.localeCompare(other.moduleId));
  }
}
