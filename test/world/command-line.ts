/** The shared parts of the commands in this folder. */
import { ALL_MUTANTS, type SourceChange } from '../mutants/mutants.js';
import { buildModule, timesFound } from '../mutants/mutated.js';
import { PLANTED_FAULTS } from './planted-faults.js';
import type { Outcome } from './run.js';
import type { Result } from './search.js';
import type { AnyPlan, Failure } from './shrink.js';

/** Each kind of world has its own plans, and gets only those back. */
export interface Worlds {
  search(first: number, seeds: number, isStrict?: boolean): AsyncIterable<Result<AnyPlan>>;
  drawPlan(seed: number): AnyPlan;
  runWorld(plan: AnyPlan, onLine?: (line: string) => void): Promise<Outcome>;
  shrink(failure: Failure<AnyPlan>): Promise<Failure<AnyPlan>>;
  describeFailure(failure: Failure<AnyPlan>): string;
}

/** Builds the worlds and the product into one module, with changes in the sources. */
export function buildWorlds(...changes: readonly SourceChange[]): Promise<typeof import('./search.js')> {
  return build('test/world/search.ts', changes);
}

/** The same for the worlds whose topics Pulsar replicates. */
export function buildStandbyWorlds(...changes: readonly SourceChange[]): Promise<typeof import('./standby/search.js')> {
  return build('test/world/standby/search.ts', changes);
}

function build<Module>(entry: string, changes: readonly SourceChange[]): Promise<Module> {
  const outdated = changes.find((change) => timesFound(change) !== 1);
  if (outdated !== undefined) refuse(`the text of "${outdated.what}" must be in ${outdated.file} exactly once`);
  return buildModule(entry, ...changes);
}

export function mutantNamed(part: string): SourceChange {
  const [found, ...others] = [...ALL_MUTANTS, ...PLANTED_FAULTS].filter(({ what }) => what.includes(part));
  if (found !== undefined && others.length === 0) return found;
  return refuse(`the mutant is "${part}": this text must be in the description of exactly one`);
}

export function integer(name: string, given: string): number {
  return /^[1-9]\d{0,9}$/.test(given)
    ? Number(given)
    : refuse(`--${name} is "${given}": it must be a positive integer`);
}

export function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}
