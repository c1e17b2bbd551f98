/** Reads the statistics that brokers report of topics, segments and subscriptions. Each function throws for another form. */
import { z } from 'zod';
import { CLIENT_VERSION } from '../protocol/index.js';
import { byName, COUNT, reader } from './answers.js';
import type { TopicActivity } from './idle-watch.js';
import type { TopicSubscription } from './types.js';

const TEXT = z.string().nullish();
const FLAG = z.boolean().nullish();
const CONSUMERS = z.array(z.object({ connected: FLAG, clientVersion: TEXT })).nullish();
const LAYOUT = z.object({
  segments: byName(z.object({ state: TEXT, terminated: FLAG, ownerBroker: TEXT, createdAt: z.unknown().optional() })),
});

/** The controller and the segments in the statistics of a scalable topic. */
export const layoutIn = reader(z.object({ controllerBroker: TEXT, layout: LAYOUT.nullish() }));

/** The statistics of one Pulsar topic: a segment, a partition, or a topic without partitions. */
export const partitionIn = reader(
  z.object({
    terminated: FLAG,
    storageSize: z.number().nullish(),
    subscriptions: byName(
      z.object({ type: TEXT, durable: FLAG, isDurable: FLAG, msgBacklog: z.number().nullish(), consumers: CONSUMERS }),
    ),
  }),
);

const scalableIn = reader(
  z.object({
    layout: LAYOUT.nullish(),
    subscriptions: byName(
      z.object({
        type: TEXT,
        segments: byName(z.object({ msgBacklog: COUNT })),
        consumers: CONSUMERS,
        uncoveredSegmentIds: z.array(COUNT).nullish(),
      }),
    ),
  }),
);

/** `value` has the statistics of one Pulsar topic. */
export function hasConsumer(value: unknown, subscription: string): boolean {
  return (partitionIn(value).subscriptions.get(subscription)?.consumers?.length ?? 0) > 0;
}

/** The segments that the statistics of a scalable topic leave out, because the broker could not ask them. */
export function unreportedOf(value: unknown): readonly number[] {
  return unreported(layoutIn(value).layout);
}

function unreported(layout: z.output<typeof LAYOUT> | null | undefined): readonly number[] {
  return [...(layout?.segments ?? [])].flatMap(([id, { ownerBroker }]) => (ownerBroker ? [] : Number(id)));
}

export function subscriptionsOf(value: unknown): ReadonlyMap<string, TopicSubscription> {
  const { layout, subscriptions } = scalableIn(value);
  const unavailable = unreported(layout);
  return new Map(
    Array.from(subscriptions, ([name, { type, segments, consumers: all, uncoveredSegmentIds: uncovered }]) => {
      const backlogs = new Map(Array.from(segments, ([id, { msgBacklog }]) => [Number(id), msgBacklog]));
      const consumers = (all ?? []).filter((one) => one.connected && one.clientVersion !== CLIENT_VERSION).length;
      const group = segments.size === 0 && consumers > 0 && !uncovered && ({ isCheckpointGroup: true } as const);
      return [name, { type: String(type), backlogs, consumers, uncovered: uncovered ?? [], unavailable, ...group }];
    }),
  );
}

export function identityOf(value: unknown): string {
  const { controllerBroker, layout } = layoutIn(value);
  const [first] = layout?.segments ?? [];
  if (!controllerBroker || first === undefined) throw new Error('the topic has no controller now');
  // An object lists names that are integers in ascending order, so this is the segment with the lowest id.
  return `${controllerBroker} ${first[0]} ${first[1].createdAt}`;
}

export const terminatedOf: (value: unknown) => readonly number[] = reader(
  z
    .object({ layout: LAYOUT })
    .transform(({ layout }) =>
      [...layout.segments].flatMap(([id, { state, terminated }]) =>
        state === 'ACTIVE' && terminated ? Number(id) : [],
      ),
    ),
);

const activity = z.object({ msgInCount: COUNT, subscriptions: byName(z.object({ msgBacklog: z.number().nullish() })) });
/** A broker's report groups the topics by namespace and bundle. */
const reportIn = reader(byName(byName(z.object({ persistent: byName(activity) }))));

export function activityOf(value: unknown): [string, TopicActivity][] {
  const bundles = [...reportIn(value).values()].flatMap((namespace) => [...namespace.values()]);
  return bundles
    .flatMap(({ persistent }) => [...persistent])
    .map(([topic, { msgInCount, subscriptions }]) => {
      const caughtUp = [...subscriptions].flatMap(([name, { msgBacklog }]) => (msgBacklog === 0 ? name : []));
      return [topic, { messages: msgInCount, caughtUp }];
    });
}
