/**
 * Tests the state machine that creates a topic on a remote, with given and with random events. Times are milliseconds since the
 * start. Delays have no jitter by default.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type CreationEffect,
  type CreationEvent,
  type CreationOptions,
  type CreationPolicy,
  type CreationState,
  startCreation,
  stepCreation,
  type TopicShape,
} from '../../../../src/supervisor/core/topic-creation/index.js';
import { refusal } from '../../../support/expect.js';
import {
  arbPolicy,
  arbTopicShape,
  missing,
  noNamespace,
  orphans,
  partitioned,
  plain,
  policy,
  scalable,
  unreachable,
} from './shapes.js';

/** Drives the topic creation state machine, and records its effects as text. */
class Course {
  nowMs = 0;
  state: CreationState;
  readonly said: string[] = [];

  constructor(options: Partial<CreationOptions> = {}) {
    const { state, effects } = startCreation({ policy: policy(), ...options });
    this.state = state;
    this.write(effects);
  }

  tell(event: CreationEvent): string[] {
    const { state, effects } = stepCreation(this.state, event);
    this.state = state;
    return this.write(effects);
  }

  looked(local: TopicShape, remote: TopicShape, random = 0): string[] {
    return this.tell({ type: 'looked', lookId: this.state.lookId, local, remote, nowMs: this.nowMs, random });
  }

  /** Fires the topic creator's timer, and answers the resulting topic look-up with `local` and `remote`. */
  again(local: TopicShape, remote: TopicShape): string[] {
    const { wakeAtMs } = this;
    if (wakeAtMs === undefined) throw new Error('there was no `wake` effect');
    this.nowMs = wakeAtMs;
    this.tell({ type: 'tick' });
    return this.looked(local, remote);
  }

  wakeAtMs: number | undefined;

  private write(effects: readonly CreationEffect[]): string[] {
    const lines = effects.map((effect) => {
      if (effect.type === 'wake') this.wakeAtMs = effect.atMs;
      return lineOf(effect);
    });
    this.said.push(...lines);
    return lines;
  }
}

function lineOf(effect: CreationEffect): string {
  switch (effect.type) {
    case 'look':
      return `look ${effect.lookId}`;
    case 'create':
      return 'partitions' in effect.creation
        ? `${effect.creation.type} ${effect.creation.partitions}`
        : effect.creation.type;
    case 'start':
      return effect.scope.type === 'partitioned' ? `start [${effect.scope.partitions}]` : `start ${effect.scope.type}`;
    case 'stop':
      return 'stop';
    case 'wake':
      return `wake at ${effect.atMs}`;
    case 'log':
      return `log ${effect.change.outcome} ${effect.change.reason} in ${effect.change.phase}`;
  }
}

const drawn = { nowMs: 0, random: 0 };
const off = { policy: policy({ createTopicToRemoteCluster: false }) };

describe('topic creation on a remote', () => {
  it('if the remote topic is missing, it is created and looked up again, and then one replicator starts', () => {
    const course = new Course();
    expect(course.looked(partitioned(2), missing)).toEqual([
      'log createPartitioned topicMissing in waiting',
      'createPartitioned 2',
    ]);
    expect(course.tell({ type: 'created' })).toEqual(['look 2']);
    expect(course.looked(partitioned(2), partitioned(2))).toEqual([
      'log replicate sameShape in waiting',
      'start [0,1]',
      'wake at 60000',
    ]);
    expect(course.again(partitioned(2), partitioned(2))).toEqual(['wake at 120000']);
  });

  it('a missing remote topic that must not be created is looked up at intervals that double from 0.1 s to 60 s, and is logged once', () => {
    const course = new Course(off);
    course.looked(plain, missing);
    for (let i = 0; i < 11; i++) course.again(plain, missing);
    course.again(plain, plain);
    const times = [100, 300, 700, 1_500, 3_100, 6_300, 12_700, 25_500, 51_100, 102_300, 162_300, 222_300];
    expect(course.said.filter((line) => line.startsWith('wake'))).toEqual(
      [...times, 282_300].map((atMs) => `wake at ${atMs}`),
    );
    expect(course.said.filter((line) => line.startsWith('log'))).toEqual([
      'log wait topicMissing in waiting',
      'log replicate sameShape in waiting',
    ]);
    expect(course.said.filter((line) => line.startsWith('start'))).toEqual(['start nonPartitioned']);
    expect(course.state.counters).toEqual({
      decisions: { topicMissing: 12, sameShape: 1 },
      creations: {},
      starts: 1,
      stops: 0,
    });
  });

  it('the delay before each new look-up of the topics is shortened at random by up to a fifth', async () => {
    const law = (random: number) => {
      const course = new Course(off);
      course.looked(plain, missing, random);
      return course.wakeAtMs !== undefined && course.wakeAtMs > 79 && course.wakeAtMs <= 100;
    };
    await fc.assert(fc.property(fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true }), law));
  });

  it('if the topic is still missing after a call to create it, the second call is sent only after a delay', () => {
    const course = new Course();
    course.looked(plain, missing);
    course.tell({ type: 'created' });
    expect(course.looked(plain, missing)).toEqual(['wake at 100']);
    expect(course.again(plain, missing)).toEqual(['createPlain']);
    course.tell({ type: 'created' });
    expect(course.looked(plain, missing)).toEqual(['wake at 300']);
    expect(course.state.counters.creations).toEqual({ createPlain: 2 });
  });

  it('if partitions are added to the local topic, they are added to the remote, and the replicator restarts with all partitions', () => {
    const course = new Course();
    course.looked(partitioned(3), partitioned(3));
    expect(course.again(partitioned(5), partitioned(3))).toEqual([
      'log expandPartitions partitionMismatch in running',
      'expandPartitions 5',
    ]);
    expect(course.tell({ type: 'created' })).toEqual(['look 3']);
    expect(course.looked(partitioned(5), partitioned(5))).toEqual([
      'log replicate sameShape in running',
      'stop',
      'wake at 60100',
    ]);
    course.tell({ type: 'stopped', ...drawn });
    expect(course.again(partitioned(5), partitioned(5))).toContain('start [0,1,2,3,4]');
  });

  it.each([
    ['the remote may not be changed', off, partitioned(5), partitioned(3)],
    ['the remote has more partitions', {}, partitioned(3), partitioned(5)],
  ])(
    'when the numbers of partitions begin to differ and %s, a running replicator continues, but no new one starts',
    (_, options, local, remote) => {
      const course = new Course(options);
      course.looked(partitioned(3), partitioned(3));
      expect(course.again(local, remote)).toEqual([
        'log replicateMatching partitionMismatch in running',
        'wake at 120000',
      ]);
      course.tell({ type: 'lost' });
      course.tell({ type: 'stopped', ...drawn });
      expect(course.again(local, remote)).toContain('log stop partitionMismatch in waiting');
      expect(course.again(partitioned(5), partitioned(5))).toContain('start [0,1,2,3,4]');
    },
  );

  it('with watchMs `Infinity`, the topics are not looked up again while the replicator runs', () => {
    const course = new Course({ watchMs: Number.POSITIVE_INFINITY });
    expect(course.looked(plain, plain)).toEqual(['log replicate sameShape in waiting', 'start nonPartitioned']);
  });

  it('if the remote topic is deleted, the replicator stops, and a new one starts when the topic exists again', () => {
    const course = new Course(off);
    course.looked(plain, plain);
    expect(course.tell({ type: 'lost' })).toEqual(['log wait topicLost in running', 'stop']);
    expect(course.tell({ type: 'lost' })).toEqual([]);
    expect(course.tell({ type: 'stopped', ...drawn })).toEqual(['wake at 100']);
    expect(course.again(plain, missing)).toEqual(['log wait topicMissing in waiting', 'wake at 300']);
    expect(course.again(plain, plain)).toContain('start nonPartitioned');
  });

  it('a replicator does not start before the previous one has stopped', () => {
    const course = new Course();
    course.looked(plain, plain);
    course.tell({ type: 'lost' });
    course.tell({ type: 'tick' });
    expect(course.looked(plain, plain)).toEqual(['log replicate sameShape in waiting', 'wake at 100']);
    course.tell({ type: 'stopped', ...drawn });
    expect(course.again(plain, plain)).toContain('start nonPartitioned');
  });

  it('a replicator that keeps reporting the remote topic as deleted is restarted with exponential backoff', () => {
    const course = new Course();
    course.looked(plain, plain);
    const times = Array.from({ length: 5 }, () => {
      course.tell({ type: 'lost' });
      course.tell({ type: 'stopped', nowMs: course.nowMs, random: 0 });
      const waited = (course.wakeAtMs ?? 0) - course.nowMs;
      course.again(plain, plain);
      return waited;
    });
    expect(times).toEqual([100, 200, 400, 800, 1_600]);
  });

  it.each<[string, TopicShape]>([
    ['the remote topic', missing],
    ['a remote partition', partitioned(2, 1)],
    ['the partitioned topic on the remote', orphans(0, 1)],
  ])(
    'if %s disappears during replication, the replicator is stopped, even if the policy allows creating topics',
    (_, remote) => {
      const course = new Course();
      course.looked(partitioned(2), partitioned(2));
      expect(course.again(partitioned(2), remote).slice(0, 2)).toEqual(['log wait topicLost in running', 'stop']);
    },
  );

  it.each<[string, TopicShape, TopicShape]>([
    ['remote topic', plain, unreachable],
    ['local topic', unreachable, plain],
  ])('if the %s cannot be looked up, a running replicator continues', (_, local, remote) => {
    const course = new Course();
    course.looked(plain, plain);
    expect(course.again(local, remote).at(-1)).toBe('wake at 60100');
    expect(course.state.replicator.type).toBe('running');
    expect(course.said).not.toContain('stop');
  });

  it('a repeated decision is logged only once, even if the text of the failure changes', () => {
    const course = new Course();
    course.looked(plain, noNamespace);
    course.again(plain, noNamespace);
    for (const reason of ['no route', 'still no route']) {
      course.again(plain, { type: 'unknown', failure: 'unavailable', reason });
    }
    course.again(plain, { type: 'unknown', failure: 'unauthorized', reason: '401' });
    expect(course.said.filter((line) => line.startsWith('log'))).toEqual([
      'log wait namespaceMissing in waiting',
      'log hold remoteUnknown in waiting',
      'log hold remoteUnknown in waiting',
    ]);
  });

  it('when the topic creator is shut down, it stops the replicator and ignores later events', () => {
    const course = new Course();
    course.looked(plain, plain);
    expect(course.tell({ type: 'end' })).toEqual(['stop']);
    expect(course.tell({ type: 'stopped', ...drawn })).toEqual([]);
    expect(course.tell({ type: 'tick' })).toEqual([]);
    expect(course.state.replicator.type).toBe('none');
  });

  it.each([
    { retryInitialMs: 0 },
    { retryMaxMs: Number.POSITIVE_INFINITY },
    { watchMs: Number.NaN },
    { retryInitialMs: 200, retryMaxMs: 100 },
  ])('startCreation throws for the options %o', (times) => {
    expect(refusal(() => startCreation({ policy: policy(), ...times }))).toBe('invalidArgument');
  });
});

type Told =
  | { readonly type: 'tick' | 'ask' | 'created' | 'lost' | 'stopped' }
  | { readonly type: 'looked'; readonly stale: boolean; readonly local: TopicShape; readonly remote: TopicShape };

/** Random topic states, biased towards two partitions so that both clusters often match and a replicator starts. */
const arbSide = fc.oneof(
  { weight: 6, arbitrary: fc.constant(partitioned(2)) },
  { weight: 2, arbitrary: fc.constantFrom(plain, partitioned(3), scalable(0), missing) },
  { weight: 1, arbitrary: arbTopicShape },
);
const arbTold: fc.Arbitrary<Told> = fc.oneof(
  { weight: 2, arbitrary: fc.record({ type: fc.constant('tick' as const) }) },
  {
    weight: 3,
    arbitrary: fc.record({ type: fc.constantFrom('ask' as const, 'created', 'lost', 'stopped') }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      type: fc.constant('looked' as const),
      stale: fc.nat(9).map((n) => n === 0),
      local: arbSide,
      remote: arbSide,
    }),
  },
);

describe('topic creation on a remote, with random events', () => {
  /** Sends the events to the state machine, even in an order that cannot happen in practice, and checks each step. */
  function follow(told: readonly Told[], options: CreationOptions): Course {
    const course = new Course(options);
    let live = 0;
    let resting = false;
    let isSet = false;
    const check = (lines: string[]) => {
      for (const line of lines) {
        if (line.startsWith('start')) {
          if (live > 0 || resting) throw new Error('a second replicator was started before the first had stopped');
          live++;
        }
        if (line === 'stop') {
          if (live === 0 || resting) throw new Error('a replicator was stopped that does not run');
          resting = true;
        }
      }
      if (lines.some((line) => line.startsWith('wake'))) isSet = true;
      if (course.state.asking === 'nothing' && !isSet && !resting) throw new Error('the machine waits for no event');
    };
    for (const event of told) {
      const at = { nowMs: course.nowMs++, random: 0.5 };
      if (event.type === 'looked') {
        const { local, remote, stale } = event;
        const lookId = course.state.lookId - (stale ? 1 : 0);
        check(course.tell({ type: 'looked', lookId, local, remote, ...at }));
      } else if (event.type === 'stopped') {
        if (!resting) continue;
        [live, resting] = [0, false];
        check(course.tell({ type: 'stopped', ...at }));
      } else {
        if (event.type === 'tick') isSet = false;
        check(course.tell({ type: event.type }));
      }
    }
    return course;
  }

  it('under random events, the topic creator never runs two replicators at once, and always has a request or a timer pending', async () => {
    const law = (told: readonly Told[], allowed: CreationPolicy) => {
      follow(told, { policy: allowed });
    };
    await fc.assert(fc.property(fc.array(arbTold, { maxLength: 60 }), arbPolicy, law), { numRuns: 500 });
  });

  it('with random events, a policy that forbids creation leads to no call that creates a topic (B61 creation off)', async () => {
    const law = (told: readonly Told[], allowed: CreationPolicy) => {
      const { state } = follow(told, { policy: { ...allowed, createTopicToRemoteCluster: false } });
      return Object.keys(state.counters.creations).length === 0;
    };
    await fc.assert(fc.property(fc.array(arbTold, { maxLength: 60 }), arbPolicy, law), { numRuns: 500 });
  });
});
