/** The ports through which one command of an operator sees a simulated move. */
import { parseEntry, type SourcePosition } from '../../../../src/modules/entry/index.js';
import { IsthmusError } from '../../../../src/modules/errors.js';
import type {
  AuditedTopic,
  CutoverPorts,
  LockedSubscription,
  StoredEntry,
  SubscriptionCluster,
} from '../../../../src/supervisor/ports/index.js';
import { Outage } from '../../../../src/testing/simulator/process.js';
import type { SegmentLog } from '../cluster/log.js';
import type { Topic } from '../cluster/topic.js';
import type { Application, End } from './application.js';
import type { Command } from './command.js';
import { withPreparation } from './positions.js';
import type { Stage } from './stage.js';

export function cutoverPorts(stage: Stage, command: Command): Omit<CutoverPorts, 'enter'> {
  const { fence, applications, world } = stage;
  const ask: Command['ask'] = (name, serve) =>
    command.ask(name, () => {
      stage.beforeCall(name);
      return serve();
    });
  return withPreparation(stage, command, {
    source: subscriptionCluster(stage, command, 'source'),
    destination: subscriptionCluster(stage, command, 'destination'),
    compared: {
      source: auditedTopic(stage.source, ask),
      destination: auditedTopic(stage.destination, ask),
      cursors: { load: () => ask('compare cursors', () => cursorsOf(stage)) },
      move: world.move?.options,
    },
    subscriptions: () =>
      command.ask('subscriptions', () =>
        applications.map(({ name, connectedTo, source }) => ({
          name,
          consumers: Number(connectedTo === 'source'),
          backlog: source.deliveries().filter(({ left }) => left.length > 0).length,
        })),
      ),
    createSubscription: (name) => command.change('createSubscription', () => named(stage, name).createOnDestination()),
    load: () => command.ask('load', () => fence.record),
    whyUnfenced: () => command.ask('whyUnfenced', () => fence.whyUnfenced()),
  });
}

function auditedTopic(topic: Topic, ask: Command['ask']): AuditedTopic {
  return {
    cluster: topic.cluster,
    layout: () => ask('compare layout', () => topic.layout),
    end: ({ segmentId }) => ask('compare end', () => logOf(topic, segmentId).lastPosition),
    deletedUpTo: ({ segmentId }) =>
      ask('compare deletedUpTo', () => {
        const { entries, trimmed } = logOf(topic, segmentId);
        return entries[trimmed - 1]?.position;
      }),
    async *read({ segmentId }, { after, through }) {
      yield await ask('compare read', () => between(logOf(topic, segmentId), after, through));
    },
  };
}

function subscriptionCluster(stage: Stage, command: Command, end: End): SubscriptionCluster {
  const topic = stage[end];
  const unexpected = (call: string): never => {
    throw new Error(`a cut-over has no reason to call ${call}`);
  };
  return {
    cluster: topic.cluster,
    layout: () => command.ask('layout', () => topic.layout),
    ends: () => command.ask('ends', () => endsOf(topic)),
    read: async (segmentId, after, visit) => ({
      reach: async (through) => {
        for (const entry of await command.ask('read', () => between(logOf(topic, segmentId), after, through))) {
          if (!isMarker(entry)) visit(entry);
        }
      },
      close: async () => undefined,
    }),
    observe: (name) =>
      command.ask('observe', () => {
        const backlog =
          named(stage, name)
            [end]?.deliveries()
            .filter(({ left }) => left.length > 0) ?? [];
        return new Map(
          [...topic.logs.keys()].map((id) => [
            id,
            { backlog: backlog.filter(({ segmentId }) => segmentId === id).length },
          ]),
        );
      }),
    lock: (name) => command.ask('lock', () => locked(stage, command, named(stage, name), end)),
    cursorsFrom: () => command.ask('cursors', () => cursorsOf(stage)),
    consumers: () => unexpected('consumers'),
    failoversFrom: () => unexpected('failoversFrom'),
  };
}

function locked(stage: Stage, command: Command, application: Application, end: End): LockedSubscription {
  const { [end]: subscription, locks, name } = application;
  if (subscription === undefined) throw new IsthmusError('invalidOperation', `the ${end} has no subscription ${name}`);
  const lock = () => {
    if (application.connectedTo === end) throw new IsthmusError('invalidOperation', 'consumers are connected');
    locks.set(end, command);
  };
  return {
    cluster: subscription.cluster,
    async ends() {
      await command.change('locked ends', lock);
      return endsOf(stage[end]);
    },
    async read(visit) {
      await command.change('locked read', lock);
      await subscription.read(visit);
    },
    acknowledge: (segmentId, acknowledgement) =>
      command.change('acknowledge', () => {
        lock();
        if (end === 'source') stage.world.broken(`consumers: the cut-over acknowledges ${name} on the source`);
        subscription.apply(segmentId, acknowledgement);
        stage.acknowledged(application, acknowledgement);
      }),
    async close() {
      if (locks.get(end) === command) locks.delete(end);
    },
  };
}

function named({ applications }: Stage, name: string): Application {
  const application = applications.find((one) => one.name === name);
  if (application === undefined) throw new Error(`there is no subscription ${name}`);
  return application;
}

function cursorsOf({ source, destination }: Stage) {
  return new Map(source.toward(destination.cluster).records);
}

function endsOf({ logs }: Topic): ReadonlyMap<number, SourcePosition> {
  return new Map([...logs].flatMap(([id, { lastPosition }]) => (lastPosition ? [[id, lastPosition] as const] : [])));
}

function logOf({ logs, cluster }: Topic, segmentId: number): SegmentLog {
  const log = logs.get(segmentId);
  if (log === undefined) throw new Outage(`${cluster} has no segment ${segmentId}`);
  return log;
}

function between(log: SegmentLog, after: SourcePosition | undefined, through: SourcePosition | 'end') {
  const to = through === 'end' ? log.entries.length : log.indexAfter(through);
  return log.entries.slice(Math.max(log.trimmed, log.indexAfter(after)), to);
}

function isMarker({ bytes }: StoredEntry): boolean {
  return parseEntry(bytes).metadata.markerType !== undefined;
}
