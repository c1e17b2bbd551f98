/** The random actions and pauses from which the courses of `testBroker` are built. */
import { type Chance, either, listOf, oneOf, someOf, upTo } from './chance.js';
import {
  type Action,
  CLUSTERS,
  type ClusterName,
  KEYS,
  othersOf,
  type Pause,
  type PlainAction,
  type Step,
  type Target,
} from './history.js';
import type { LinkFault } from './simulated-link.js';

export const request = upTo(840);

export function plain(...types: PlainAction['type'][]): Chance<Action> {
  return (random) => ({ type: oneOf(...types)(random) });
}

export function writing(keys: Chance<readonly string[]>, times: Chance<number>): Chance<Action> {
  return (random) => ({ type: 'write', keys: keys(random), times: times(random) });
}
export const writeOne = writing(listOf(oneOf(...KEYS), 1, 1), oneOf(1));
export const write = writing(listOf(oneOf(...KEYS), 1, 5), oneOf(1, 1, 2, 3));
export const writeAll = writing(oneOf(KEYS), oneOf(1, 1, 2));
/** More batches than one read or one request usually has. */
export const writeMany = writing(oneOf(['anna'], ['anna', 'dan']), oneOf(20, 70, 300));

function reshaping(boundaries: Chance<readonly number[]>, buckets: Chance<number>): Chance<Action> {
  return (random) => ({ type: 'reshape', form: { boundaries: boundaries(random), buckets: buckets(random) } });
}
export const reshape = reshaping(someOf([0x4000, 0x8000, 0xc000]), oneOf(1, 1, 2, 4));
export const reshapeTo = (...boundaries: number[]) => reshaping(oneOf(boundaries), oneOf(1));

export function strike(...faults: LinkFault[]): Chance<Action> {
  const [fault, lateness] = [oneOf(...faults), oneOf(2, 3, 12)];
  return (random) => ({ type: 'strike', fault: fault(random), request: request(random), lateness: lateness(random) });
}

export function unreliable(type: 'unreliableLink' | 'unreliableStore'): Chance<Action> {
  return (random) => ({ type, seed: upTo(2 ** 31)(random) });
}

export function failInTurn(target: Chance<Exclude<Target, 'loops'>>): Chance<Action> {
  return (random) => ({ type: 'failInTurn', target: target(random) });
}

/** A call has a few statements in one broker, and dozens in another. Most often, its first read is outside a lock. */
export function trap(type: 'hold' | 'crashWithin', target: Chance<Target>): Chance<Action> {
  const statements = either(oneOf(1), upTo(4), upTo(8), upTo(24));
  return (random) => ({ type, target: target(random), statements: statements(random) });
}

/** The steps of the source concern its requests to the destination, and the other way round. */
export type Role = 'source' | 'destination' | 'third';
export type Part = readonly [on: Role, action: Chance<Action>, pause?: Chance<Pause>];
type Roles = Readonly<Record<Role, ClusterName>>;

export const atOnce = oneOf<Pause>('none');
export const soon = oneOf<Pause>('none', 'short');
export const anyTime = oneOf<Pause>('none', 'short', 'usual', 'usual', 'long');
export const long = oneOf<Pause>('long');

const anyRoles: Chance<Roles> = (random) => {
  const source = oneOf(...CLUSTERS)(random);
  const [destination = source, third = source] = random() < 0.5 ? othersOf(source) : othersOf(source).reverse();
  return { source, destination, third };
};

/** Steps that follow each other, with new roles for the clusters. */
export function stepsOf(parts: readonly Part[], random: () => number): Step[] {
  const roles = anyRoles(random);
  return parts.map(([on, action, pause]) => {
    const peer = on === 'destination' ? roles.source : roles.destination;
    return { ...action(random), cluster: roles[on], peer, pause: pause?.(random) ?? 'usual' };
  });
}

export function perhaps(part: Part, random: () => number): Part[] {
  return someOf([part])(random);
}

/** A course begins without a backlog or a retry, so that its fault strikes the intended request. */
export const calm: Part = ['source', plain('catchUp'), atOnce];
