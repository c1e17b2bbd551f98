/**
 * The state machine that creates a topic on a remote and starts its replicator. Each cycle looks up the topic on both clusters
 * and acts on the result. At most one replicator runs at a time. After a create request, replication starts only once a new
 * look-up confirms that the remote topic exists.
 */
import { backoffMs } from '../../../modules/backoff.js';
import { IsthmusError, show } from '../../../modules/errors.js';
import type { CreationPhase } from './cells.js';
import { type CreationDecision, decideCreation, type ReplicationScope } from './decide.js';
import type { CreationEvent, CreationOptions, CreationState, CreationStep, Drawn } from './events.js';
import { DEFAULT_POLICY } from './policy.js';
import type { TopicShape } from './shapes.js';

/** The delay between look-ups is randomly shortened by up to this fraction, so that topics do not all poll at once. */
const JITTER = 0.2;

/** Starts the first look-up. Throws `invalidArgument` unless 0 < retryInitialMs <= retryMaxMs and 0 < watchMs. */
export function startCreation(options: CreationOptions): CreationStep {
  const { policy = DEFAULT_POLICY, retryInitialMs = 100, retryMaxMs = 60_000, watchMs = 60_000 } = options;
  for (const [name, ms] of Object.entries({ retryInitialMs, retryMaxMs, watchMs })) {
    if (ms > 0 && (Number.isFinite(ms) || name === 'watchMs')) continue;
    throw new IsthmusError('invalidArgument', `${name} is ${show(ms)}: must be a number of milliseconds above 0`);
  }
  if (retryMaxMs < retryInitialMs) {
    throw new IsthmusError(
      'invalidArgument',
      `retryMaxMs is ${retryMaxMs}: must be at least retryInitialMs, ${retryInitialMs}`,
    );
  }
  return look({
    options: { policy, retryInitialMs, retryMaxMs, watchMs },
    asking: 'nothing',
    lookId: 0,
    decidedLookId: 0,
    lookAgain: false,
    hasCreated: false,
    attempts: 0,
    replicator: { type: 'none' },
    hasEnded: false,
    counters: { decisions: {}, creations: {}, starts: 0, stops: 0 },
  });
}

/** Applies an event to the topic creator. Ignores stale look-up results. After shutdown, handles only the replicator's stop. */
export function stepCreation(state: CreationState, event: CreationEvent): CreationStep {
  if (state.hasEnded) return event.type === 'stopped' ? atRest(state) : still(state);
  switch (event.type) {
    case 'tick':
      return state.asking === 'nothing' ? look(state) : still(state);
    case 'ask':
      return lookFresh(state);
    case 'looked':
      if (state.asking !== 'shapes' || event.lookId !== state.lookId) return still(state);
      return decide({ ...state, asking: 'nothing' }, event);
    case 'created':
      return state.asking === 'creation' ? look({ ...state, asking: 'nothing', hasCreated: true }) : still(state);
    case 'lost':
      return lose(state);
    case 'stopped': {
      const { state: rested } = atRest(event.failure === undefined ? state : notStarted(state, event.failure));
      return rested.asking === 'nothing' ? wait(rested, event) : still(rested);
    }
    case 'end':
      return stop({ ...state, hasEnded: true });
  }
}

function look(state: CreationState): CreationStep {
  const lookId = state.lookId + 1;
  return { state: { ...state, asking: 'shapes', lookId, lookAgain: false }, effects: [{ type: 'look', lookId }] };
}

function lookFresh(state: CreationState): CreationStep {
  if (state.asking === 'nothing') return look(state);
  return still(state.asking === 'shapes' ? { ...state, lookAgain: true } : state);
}

function decide(state: CreationState, { lookId, local, remote, ...drawn }: Looked): CreationStep {
  const phase = state.replicator.type === 'running' ? 'running' : 'waiting';
  const decision = decideCreation({ local, remote, policy: state.options.policy, phase });
  const decided = withDecision({ ...state, decidedLookId: lookId }, decision);
  return then(log(decided, phase, `${brief(local)} ${brief(remote)}`), (next) => act(next, decision, drawn));
}

function oneMore<Name extends string>(counts: { readonly [name in Name]?: number }, name: Name): typeof counts {
  return { ...counts, [name]: (counts[name] ?? 0) + 1 };
}

/** Stores a decision as the latest one, and counts it. */
function withDecision(state: CreationState, decision: CreationDecision): CreationState {
  const { counters } = state;
  const decisions = oneMore(counters.decisions, decision.reason);
  return { ...state, decision, counters: { ...counters, decisions } };
}

type Looked = Extract<CreationEvent, { readonly type: 'looked' }>;

function act(state: CreationState, decision: CreationDecision, drawn: Drawn): CreationStep {
  const rested: CreationState = { ...state, hasCreated: false };
  switch (decision.type) {
    case 'hold':
      return wait(rested, drawn);
    case 'wait':
    case 'stop':
      return then(stop(rested), (next) => wait(next, drawn));
    case 'replicate':
      return then(replicate(rested, decision.scope), (next) => wait(next, drawn));
    case 'create': {
      const { creation } = decision;
      // Stop a running replicator before creating anything on the remote, unless the request only raises the partition count.
      if (state.replicator.type !== 'none' && creation.type !== 'expandPartitions') {
        return then(stop(rested), (next) => wait(next, drawn));
      }
      if (state.hasCreated) return wait(rested, drawn);
      const { counters } = state;
      const creations = oneMore(counters.creations, creation.type);
      const creating: CreationState = { ...rested, asking: 'creation', counters: { ...counters, creations } };
      return { state: creating, effects: [{ type: 'create', creation }] };
    }
  }
}

/** Starts a replicator if none runs. If the set of partitions has changed, stops the replicator; the next look-up restarts it. */
function replicate(state: CreationState, scope: ReplicationScope): CreationStep {
  const { replicator, counters } = state;
  if (replicator.type === 'stopping') return still(state);
  if (replicator.type === 'running') {
    return equalScopes(replicator.scope, scope) ? still({ ...state, attempts: 0 }) : stop(state);
  }
  return {
    state: { ...state, replicator: { type: 'running', scope }, counters: { ...counters, starts: counters.starts + 1 } },
    effects: [{ type: 'start', scope }],
  };
}

function stop(state: CreationState): CreationStep {
  const { replicator, counters } = state;
  if (replicator.type !== 'running') return still(state);
  return {
    state: { ...state, replicator: { type: 'stopping' }, counters: { ...counters, stops: counters.stops + 1 } },
    effects: [{ type: 'stop' }],
  };
}

/** Handles a replicator's report that the remote topic is gone: stops the replicator, and looks up the topic again later. */
function lose(state: CreationState): CreationStep {
  if (state.replicator.type !== 'running') return still(state);
  const message = 'the replicator found that the remote topic is gone';
  const lost = withDecision(state, { type: 'wait', outcome: 'wait', reason: 'topicLost', message });
  return then(log(lost, 'running', ''), stop);
}

/** Records that the replicator failed to start. Logs nothing, because the runtime reports the failure itself. */
function notStarted(state: CreationState, message: string): CreationState {
  const counters = { ...state.counters, starts: state.counters.starts - 1 };
  return withDecision({ ...state, counters }, { type: 'wait', outcome: 'wait', reason: 'startFailed', message });
}

/** Schedules the next topic look-up, or starts it immediately if one was requested. */
function wait(state: CreationState, { nowMs, random }: Drawn): CreationStep {
  if (state.lookAgain) return look(state);
  const { retryInitialMs, retryMaxMs, watchMs } = state.options;
  const isWatching = state.replicator.type === 'running' && state.decision?.type === 'replicate';
  if (isWatching && watchMs === Number.POSITIVE_INFINITY) return still(state);
  const ms = isWatching ? watchMs : backoffMs({ initialMs: retryInitialMs, maxMs: retryMaxMs }, state.attempts);
  const attempts = isWatching ? state.attempts : state.attempts + 1;
  const atMs = Math.ceil(nowMs + ms * (1 - JITTER * random));
  return { state: { ...state, attempts }, effects: [{ type: 'wake', atMs }] };
}

/** Logs the topic creation decision if it has changed. */
function log(state: CreationState, phase: CreationPhase, shapes: string): CreationStep {
  const { decision } = state;
  if (decision === undefined) return still(state);
  const { outcome, reason, message } = decision;
  const logged = `${outcome} ${reason} ${shapes}`;
  if (logged === state.logged) return still(state);
  return { state: { ...state, logged }, effects: [{ type: 'log', change: { outcome, reason, message, phase } }] };
}

/** Summarizes a topic to detect changes worth logging. Segment splits and merges do not change the summary. */
function brief(shape: TopicShape): string {
  if (shape.type === 'unknown') return shape.failure;
  return 'partitions' in shape ? `${shape.type} ${shape.partitions}` : shape.type;
}

function equalScopes(a: ReplicationScope, b: ReplicationScope): boolean {
  if (a.type !== 'partitioned' || b.type !== 'partitioned') return a.type === b.type;
  return a.partitions.length === b.partitions.length && a.partitions.every((index, i) => index === b.partitions[i]);
}

function atRest(state: CreationState): CreationStep {
  return still({ ...state, replicator: { type: 'none' } });
}

function still(state: CreationState): CreationStep {
  return { state, effects: [] };
}

function then(first: CreationStep, next: (state: CreationState) => CreationStep): CreationStep {
  const { state, effects } = next(first.state);
  return { state, effects: [...first.effects, ...effects] };
}
