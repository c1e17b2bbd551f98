/** The random histories of `testHost`. All faults are steps, so a history without its needless steps explains a failure. */
import * as fc from 'fast-check';

export type ClusterName = 'east' | 'west';
export const otherOf = (cluster: ClusterName): ClusterName => (cluster === 'east' ? 'west' : 'east');

/** The calls that change something. `write` is that of the cursors. */
export type ChangingCall = 'update' | 'write' | 'acknowledge' | 'seal' | 'commit' | 'create';

export type Fault =
  | { readonly type: 'delay' | 'loseAnswer' | 'crashAfter'; readonly call: ChangingCall }
  | { readonly type: 'crashWithin'; readonly call: ChangingCall; readonly statements: number };

type Action =
  | Fault
  | { readonly type: 'write'; readonly keys: readonly string[] }
  | { readonly type: 'split' | 'merge'; readonly pick: number }
  | { readonly type: 'crash' | 'start' | 'trim' | 'prune' | 'catchUp' | 'lateWrites' | 'restore' };

/** `thenMs` is the virtual time until the next step. */
export type Step = Action & { readonly cluster: ClusterName; readonly thenMs: number };

export interface History {
  readonly segments: Readonly<Record<ClusterName, number>>;
  readonly steps: readonly Step[];
}

/** One key for each eighth of the hash range. */
export const KEYS: readonly string[] = ['emil', 'pia', 'anna', 'otto', 'jan', 'bob', 'eva', 'lea'];
/** Time enough for a copy or a layout change, but not for the cursor that follows a copy. */
export const USUAL_MS = 100;

/** A delayed call is overtaken by the next step. */
export const DELAY_MS = 150;

const CALLS: readonly ChangingCall[] = ['update', 'write', 'acknowledge', 'seal', 'commit', 'create'];

const plain = <Type extends string>(...types: Type[]) => fc.record({ type: fc.constantFrom(...types) });
const write = fc.record({ type: fc.constant('write' as const), keys: fc.subarray([...KEYS], { minLength: 1 }) });
const writeAll = fc.constant({ type: 'write', keys: KEYS } as const);
const reshape = (...types: ('split' | 'merge')[]) => fc.record({ type: fc.constantFrom(...types), pick: fc.nat(7) });

function faultOf(...calls: readonly ChangingCall[]): fc.Arbitrary<Fault> {
  const call = fc.constantFrom(...calls);
  return fc.oneof(
    fc.record({ type: fc.constantFrom(...(['delay', 'loseAnswer', 'crashAfter'] as const)), call }),
    fc.record({ type: fc.constant('crashWithin' as const), call, statements: fc.constantFrom(0, 1, 1, 2, 3, 4, 5) }),
  );
}

const delayOf = (call: ChangingCall) => fc.constant({ type: 'delay', call } as const);

type Part = readonly [on: 'one' | 'other', action: fc.Arbitrary<Action>, thenMs?: fc.Arbitrary<number>];

const briefly = fc.nat(30);
const anyTime = fc.oneof(briefly, fc.constantFrom(USUAL_MS, 1_000));

/** Steps that follow each other. Most faults of a host show only after several steps, which chance alone rarely puts together. */
function course(weight: number, ...parts: readonly Part[]): fc.WeightedArbitrary<Step[]> {
  const arbitrary = fc.constantFrom<ClusterName>('east', 'west').chain((one) => {
    const steps = parts.map(([on, action, time = fc.constant(USUAL_MS)]) => {
      const cluster = on === 'one' ? one : otherOf(one);
      return fc.tuple(action, time).map(([chosen, thenMs]): Step => ({ ...chosen, cluster, thenMs }));
    });
    return fc.tuple(...steps);
  });
  return { weight, arbitrary };
}

const COURSES = [
  course(6, ['one', write, anyTime]),
  course(2, ['one', reshape('split', 'merge'), anyTime]),
  course(1, ['one', faultOf(...CALLS), anyTime]),
  course(3, ['one', plain('start', 'trim', 'prune', 'catchUp'), anyTime]),
  course(1, ['one', plain('crash'), anyTime], ['other', write, anyTime], ['one', plain('start'), anyTime]),
  // A write of copies is interrupted.
  course(3, ['other', faultOf('update')], ['one', writeAll], ['other', plain('start')]),
  // A layout change is interrupted, while producers write.
  course(
    2,
    ['one', faultOf('seal', 'commit', 'create')],
    ['one', reshape('split', 'merge'), briefly],
    ['one', write],
    ['other', write],
    ['one', plain('start')],
  ),
  // Two segments with different copies are merged.
  course(1, ['one', reshape('split')], ['one', write, briefly], ['other', reshape('merge'), briefly], ['one', write]),
  // A layout change overtakes copies, or copies overtake a layout change.
  course(2, ['other', delayOf('update')], ['one', writeAll], ['other', reshape('split')], ['one', writeAll]),
  course(
    2,
    ['other', delayOf('seal')],
    ['other', reshape('split')],
    ['one', writeAll, fc.constant(30)],
    ['one', plain('crash')],
    ['other', plain('prune')],
    ['one', plain('start')],
  ),
  // Copies are sent again after their segment has gone.
  course(
    2,
    ['one', writeAll],
    ['one', plain('crash')],
    ['other', reshape('split')],
    ['other', plain('prune')],
    ['one', plain('start')],
  ),
  // Retention runs while replication is down.
  course(1, ['one', plain('crash')], ['one', write], ['one', plain('trim')], ['one', plain('start')]),
  // Retention runs after replication.
  course(1, ['one', writeAll], ['one', plain('catchUp')], ['one', plain('trim')], ['one', write]),
  // The writes of a replaced process arrive late.
  course(
    1,
    ['one', writeAll],
    ['one', plain('catchUp')],
    ['one', plain('crash')],
    ['one', writeAll],
    ['one', plain('lateWrites')],
  ),
];

const restore = course(1, ['one', plain('restore')]).arbitrary;

/** A history has at most one restore, because restores that follow each other closely can duplicate messages. */
export const arbHistory: fc.Arbitrary<History> = fc.record({
  segments: fc.record({ east: fc.integer({ min: 1, max: 3 }), west: fc.integer({ min: 1, max: 3 }) }),
  steps: fc
    .tuple(
      fc.array(fc.oneof(...COURSES), { minLength: 6, maxLength: 12 }),
      fc.oneof(fc.constant([]), fc.constant([]), restore),
    )
    .map(([courses, last]) => [...courses.flat(), ...last]),
});

export function describeHistory({ segments, steps }: History): string[] {
  const lines = steps.map((step) => `${textOf(step)}${step.thenMs === USUAL_MS ? '' : `; ${step.thenMs} ms pass`}`);
  return [
    `The number of segments is ${segments.east} on east, and ${segments.west} on west.`,
    ...lines.map((line, i) => `${i + 1}. ${line}`),
    'Then both clusters catch up.',
  ];
}

function textOf(step: Step): string {
  const { cluster } = step;
  switch (step.type) {
    case 'write':
      return `a producer writes to ${cluster}, with the keys ${step.keys.join(', ')}`;
    case 'split':
      return `${cluster} splits a segment`;
    case 'merge':
      return `the clusters merge two segments of ${cluster}`;
    case 'delay':
      return `the next calls of \`${step.call}\` on ${cluster} will arrive ${DELAY_MS} ms late`;
    case 'loseAnswer':
      return `the answer to the next \`${step.call}\` on ${cluster} will be lost`;
    case 'crashAfter':
      return `${cluster} will crash after its next \`${step.call}\``;
    case 'crashWithin':
      return `${cluster} will crash before statement ${step.statements + 1} of its next \`${step.call}\``;
    case 'crash':
      return `${cluster} crashes; its topic is opened again, but its replicator and controller stay down`;
    case 'start':
      return `${cluster} starts its replicator and controller`;
    case 'trim':
      return `${cluster} consumes its entries, and runs \`trim\``;
    case 'prune':
      return `${cluster} consumes its entries, and prunes its drained segments`;
    case 'catchUp':
      return 'both clusters catch up';
    case 'lateWrites':
      return `both clusters catch up, and then ${cluster} gets an old cursor write and an old commit again`;
    case 'restore':
      return `${cluster} is backed up and later restored, while producers write to both clusters`;
  }
}
