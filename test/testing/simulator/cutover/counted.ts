/** A simulated scalable topic, which shows only the sizes of its backlogs. A marker counts until a delivery has passed it. */
import { hasReached, type SourcePosition } from '../../../../src/modules/entry/index.js';
import { IsthmusError } from '../../../../src/modules/errors.js';
import type { CountedTopic, OpenBacklog, TopicPositions } from '../../../../src/supervisor/ports/private/index.js';
import { Outage } from '../../../../src/testing/simulator/process.js';
import type { SegmentLog } from '../cluster/log.js';
import type { Subscription } from '../cluster/subscription.js';
import type { End } from './application.js';
import type { Command } from './command.js';
import type { Stage } from './stage.js';

export function ledgersIn({ entries, trimmed }: SegmentLog): readonly SourcePosition[] {
  return [...new Map(entries.slice(trimmed).map(({ position }) => [position.ledgerId, position])).values()];
}

export function countedTopic(stage: Stage, command: Command, { hold }: TopicPositions, end: End): CountedTopic {
  const { logs } = stage[end];
  const sizesOf = (subscription: Subscription) =>
    new Map(Array.from(logs.keys(), (id) => [id, backlogIn(subscription, id).length]));
  return {
    hold,
    ledgers: () => command.ask('ledgers', () => new Map(Array.from(logs, ([id, log]) => [id, ledgersIn(log)]))),
    backlogs: () =>
      command.ask(
        'backlogs',
        () =>
          new Map(stage.applications.flatMap(({ name, [end]: one }) => (one ? [[name, sizesOf(one)] as const] : []))),
      ),
    async withBacklog(name, segmentId, work) {
      const subscription = await command.ask('lock', () => {
        const { connectedTo, [end]: found } = stage.applications.find((one) => one.name === name) ?? {};
        if (found === undefined || connectedTo === end)
          throw new IsthmusError('invalidOperation', 'consumers are connected');
        return found;
      });
      stage.world.count(`backlog searched on the ${end}`);
      return work(openBacklog(stage, command, subscription, segmentId));
    },
  };
}

function openBacklog(stage: Stage, command: Command, subscription: Subscription, segmentId: number): OpenBacklog {
  let at: SourcePosition | undefined;
  return {
    place: `${subscription.cluster}, segment ${segmentId}`,
    mayWithhold: false,
    hasWithheld: () => Promise.reject(new Error('a cut-over has no reason to ask a broker without transactions')),
    position: () =>
      command.ask('position', () => {
        const [first] = backlogIn(subscription, segmentId);
        const entries = subscription.topic.logs.get(segmentId)?.entries ?? [];
        return entries[(first === undefined ? entries.length : entries.indexOf(first.entry)) - 1]?.position;
      }),
    next: () =>
      command.ask('next', () => {
        const rest = backlogIn(subscription, segmentId).filter(({ entry }) => !hasReached(at, entry.position));
        return rest.slice(0, stage.pick(8)).flatMap(({ entry, names }) => {
          at = entry.position;
          const mask = subscription.maskOf(entry);
          if (names.length > 0) return { ...entry, ...(mask !== undefined && { ackSet: [mask] }) };
          subscription.keep(entry, 0n);
          return [];
        });
      }),
  };
}

function backlogIn(subscription: Subscription, id: number) {
  const log = subscription.topic.logs.get(id);
  if (log === undefined) throw new Outage(`${subscription.cluster} has no segment ${id}`);
  const kept = subscription
    .deliveries()
    .filter(({ segmentId }) => segmentId === id)
    .slice(log.trimmed);
  return kept.filter(({ entry, names, left }) =>
    names.length > 0 ? left.length > 0 : subscription.maskOf(entry) !== 0n,
  );
}
