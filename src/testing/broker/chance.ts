/** Random choices for the histories of `testBroker`. They need no fast-check, so a seed gives the same history with each version. */

/** `random` returns numbers in [0, 1). */
export type Chance<Value> = (random: () => number) => Value;

export function upTo(count: number): Chance<number> {
  return (random) => Math.floor(random() * count);
}

export function oneOf<const Value>(...values: readonly Value[]): Chance<Value> {
  return (random) => values[upTo(values.length)(random)] as Value;
}

export function either<Value>(...chances: readonly Chance<Value>[]): Chance<Value> {
  return (random) => oneOf(...chances)(random)(random);
}

export function someOf<Value>(values: readonly Value[]): Chance<Value[]> {
  return (random) => values.filter(() => random() < 0.5);
}

export function listOf<Value>(chance: Chance<Value>, least: number, most: number): Chance<Value[]> {
  return (random) => Array.from({ length: least + upTo(most - least + 1)(random) }, () => chance(random));
}
