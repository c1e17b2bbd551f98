/** The calls of an operator on a supervisor. They need no `start`, and halt the replicators of this process where necessary. */

import { IsthmusError, show } from '../../../modules/errors.js';
import { after, pollUntil, withSignals } from '../../../platform/index.js';
import { followsPolicies, moveOf, type Selection, settingsFor } from '../../core/selection/index.js';
import type { SupervisedCluster } from '../../ports/index.js';
import type { NamedDirection, Operations } from '../../ports/private/index.js';
import { withSpool } from '../audit/index.js';
import {
  type CheckContext,
  check,
  endTopic,
  operationsOnPorts,
  resetDirection,
  verifyStored,
} from '../operations/index.js';
import { acceptLosses } from '../replicator/reports.js';
import type { Context } from './context.js';
import { checkCluster } from './settings.js';
import type { SupervisedTopics } from './supervised-topics.js';
import type { DirectionChoice, Supervisor } from './types.js';

/** How long a call waits to lead a cluster. It exceeds the usual time after which the lease of a killed process expires. */
const LEAD_MS = 20_000;
/** A replicator of this process stays halted until the reset ends, so this is only an upper bound. */
const HALT_MS = 24 * 3_600_000;

export interface OperatorHost extends Pick<CheckContext, 'checkJob'> {
  isStarted(): boolean;
  leads(cluster: string): boolean;
}

export type Operator = Pick<Supervisor, 'verify' | 'acceptLosses' | 'reset' | 'end' | 'check'>;

/** The directions that the settings have for a topic, or its move. */
export function selectedDirections(selection: Selection, topic: string, choice: DirectionChoice): NamedDirection[] {
  const pairs = settingsFor(selection, topic).directions.map(([from, to]) => ({ topic, from, to }));
  const move = selection.moves && moveOf(selection.moves, topic);
  const all = pairs.length > 0 || move === undefined ? pairs : [{ topic, from: move.from, to: move.to, as: move.as }];
  return chosenAmong(all, choice);
}

function chosenAmong(directions: readonly NamedDirection[], { from, to }: DirectionChoice): NamedDirection[] {
  return directions.filter((one) => one.from === (from ?? one.from) && one.to === (to ?? one.to));
}

export function notReplicated(topic: string, { from, to }: DirectionChoice): IsthmusError {
  const way = `${from === undefined ? '' : ` from ${from}`}${to === undefined ? '' : ` to ${to}`}`;
  return new IsthmusError('invalidArgument', `topic ${show(topic)}: this supervisor does not replicate it${way}`);
}

export function operatorOf(context: Context, topics: SupervisedTopics, host: OperatorHost): Operator {
  const { clock, clusters, stopping } = context;

  const operate = async <T>(
    { signal: given }: Pick<DirectionChoice, 'signal'>,
    work: (operations: Operations, signal: AbortSignal) => Promise<T>,
    lost?: string,
  ): Promise<T> => {
    if (stopping.aborted) throw new IsthmusError('invalidState', 'the supervisor has stopped, and closed its clusters');
    given?.throwIfAborted();
    const used = new Map([...clusters].filter(([name]) => name !== lost));
    const [first] = used.values();
    return withSignals(given === undefined ? [stopping] : [stopping, given], (signal) => {
      const operations =
        first?.operations?.([...used.values()]) ??
        operationsOnPorts({
          clusters: used,
          clock,
          signal,
          asLeader: (cluster, task) => asLeader(cluster, task, signal),
        });
      return work(operations, signal);
    });
  };

  const asLeader = async <T>(cluster: SupervisedCluster, work: () => Promise<T>, signal: AbortSignal): Promise<T> => {
    const { name } = cluster;
    if (cluster.lead === undefined) return work();
    const refusal = new IsthmusError(
      'invalidOperation',
      `another process leads ${name}, and may replicate the topic. Make this call there, or stop that process first`,
    );
    if (host.isStarted()) {
      if (await pollUntil(clock, () => host.leads(name), { intervalMs: 50, timeoutMs: LEAD_MS, signal })) return work();
      throw refusal;
    }
    const timeout = new AbortController();
    const cancel = after(clock, LEAD_MS, () => timeout.abort(refusal));
    // A cluster may end its lease when the signal of `lead` aborts, so that signal lives as long as the work.
    return withSignals([signal, timeout.signal], async (leading) => {
      const lease = await cluster
        .lead?.(leading, () => undefined)
        .catch((error: unknown) => Promise.reject(timeout.signal.aborted ? refusal : error))
        .finally(cancel);
      return work().finally(() => lease?.release?.());
    });
  };

  /** Reads the policies now, because a supervisor that was not started has none. */
  const withPolicies = async (names: readonly string[]): Promise<Selection> => {
    const { selection } = topics;
    const policies = new Map(selection.policies);
    for (const name of names) {
      const read = await clusters.get(name)?.readPolicies?.(selection);
      for (const { where, what } of read?.findings ?? []) throw new IsthmusError('invalidState', `${where}: ${what}`);
      if (read !== undefined) policies.set(name, read.policies);
    }
    return { ...selection, policies };
  };
  const selectionOn = async (operations: Operations) =>
    followsPolicies(topics.selection) ? withPolicies(operations.clusters) : topics.selection;

  const readable = async (operations: Operations, topic: string, choice: DirectionChoice) => {
    for (const name of [choice.from, choice.to]) if (name !== undefined) checkCluster(topic, name, clusters);
    const directions: NamedDirection[] = [];
    for (const direction of selectedDirections(await selectionOn(operations), topic, choice)) {
      if (await operations.canRead(topic, direction.from)) directions.push(direction);
    }
    if (directions.length === 0) throw notReplicated(topic, choice);
    return directions;
  };

  /** Waits until a started supervisor has the direction, because its replicator could otherwise start during a reset. */
  const running = async ({ topic, from, to }: NamedDirection, signal: AbortSignal) => {
    const direction = () => topics.wake(topic)?.direction(from, to);
    if (!host.isStarted()) return undefined;
    await pollUntil(clock, () => direction() !== undefined, { intervalMs: 50, timeoutMs: LEAD_MS, signal });
    return direction();
  };

  return {
    verify: (topic, options = {}) =>
      operate(options, async (operations, signal) => {
        const { repair = false, sinceMs, onEvent } = options;
        const directions = await readable(operations, topic, options);
        return withSpool(directions, async (spool) => {
          const results = [];
          for (const direction of directions) {
            const { from, to } = direction;
            const selection = await withPolicies(followsPolicies(topics.selection) ? operations.clusters : [from]);
            const { result } = await verifyStored(operations, selection, direction, {
              ...{ repair, sinceMs, clock, signal, spool, codecs: await context.codecs() },
              onEvent: (event) => onEvent?.({ ...event, from, to }),
            });
            results.push({ from, to, ...result });
          }
          return results;
        });
      }),

    acceptLosses: (topic, options = {}) =>
      operate(options, async (operations) => {
        const results = [];
        for (const direction of await readable(operations, topic, options)) {
          const { from, to } = direction;
          results.push({ from, to, ...(await operations.direction(direction).withCursors(acceptLosses)) });
        }
        return results;
      }),

    reset: (topic, options = {}) =>
      operate(options, async (operations, signal) => {
        const { startAt, isDryRun = false } = options;
        if (startAt !== undefined && startAt !== 'earliest' && startAt !== 'latest') {
          throw new IsthmusError('invalidArgument', `startAt is ${show(startAt)}: must be earliest or latest`);
        }
        const results = [];
        for (const direction of await readable(operations, topic, options)) {
          const own = isDryRun ? undefined : await running(direction, signal);
          await own?.halt(HALT_MS);
          results.push(
            await resetDirection(operations, direction, { startAt, isDryRun }).finally(() => own?.release()),
          );
        }
        return results;
      }),

    end: (topic, options = {}) => {
      const { lost, isDryRun = false } = options;
      const work = async (operations: Operations) => {
        const selection = await selectionOn(operations);
        const directions = chosenAmong(await operations.directionsOf(topic), options);
        const selected = selectedDirections(selection, topic, {});
        for (const { place, stopped } of topics.get(topic)?.directions ?? []) {
          if (!selected.some(({ from, to }) => from === place.from && to === place.to)) await stopped;
        }
        await topics.table.stopped();
        const results = [];
        for await (const step of endTopic(operations, selection, { topic, directions, lost, isDryRun })) {
          if (step.type === 'removed') results.push(step.direction);
          if (step.type === 'nothingToEnd' && lost === undefined && chosenAmong(selected, options).length > 0) {
            throw new IsthmusError('invalidOperation', `topic ${show(topic)}: ${step.reason}`);
          }
        }
        return results;
      };
      return operate(options, work, lost);
    },

    check: (options = {}) =>
      operate(options, (operations) =>
        check(operations, topics.selection, {
          clusters,
          nearCluster: context.options.nearCluster,
          checkJob: host.checkJob,
        }),
      ),
  };
}
