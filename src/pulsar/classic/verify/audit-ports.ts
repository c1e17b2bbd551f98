/** Connects the continuous audit to a classic topic. One of the clusters is far away, so a comparison asks each question once. */

import { earliest, hasReached, later, type SegmentPlace, type SourcePosition } from '../../../modules/entry/index.js';
import type { Layout } from '../../../modules/layout/index.js';
import { type AuditProgress, BrokerCopies } from '../../../supervisor/core/comparison/index.js';
import type { AuditedTopic } from '../../../supervisor/ports/index.js';
import {
  type AuditorOptions,
  createdAtMsOf,
  type KeepingPorts,
  type ReaderOptions,
} from '../../../supervisor/runtime/audit/index.js';
import { keepersOf } from '../topics/index.js';
import { type ClassicDirection, cursorsIn, factsOf } from './comparison.js';

type Side = 'source' | 'destination';

/** Brokers delete by default what is replicated and consumed. So this audit keeps what it has not compared, and what a repair needs. */
export async function classicAuditPorts(
  direction: ClassicDirection,
  options: ReaderOptions & { readonly isSampled: boolean },
): Promise<KeepingPorts> {
  const { topic, from, to } = direction;
  // The destination comes first, so that the source has copies of nearly all that it lists.
  const copy = await factsOf(direction.destination, topic, options);
  if (copy === undefined) throw new Error(`${to} lacks the topic`);
  const original = await factsOf(direction.source, topic, options);
  if (original === undefined) throw new Error(`${from} lacks the topic`);
  const layouts = new Map<'source' | 'destination', Layout>([
    ['source', original.layout],
    ['destination', copy.layout],
  ]);
  const topicOn = (side: 'source' | 'destination'): AuditedTopic => {
    const audited = direction[side].audited(topic, { isFrugal: true, ignoresRetention: true });
    const layout = async () => {
      const known = layouts.get(side) ?? (await audited.layout());
      layouts.set(side, known);
      return known;
    };
    return { ...audited, layout };
  };
  let loads = 0;
  const load = async () =>
    cursorsIn(loads++ === 0 ? original : await factsOf(direction.source, topic, options, original.layout), to);
  const keptOn = (side: Side) =>
    (side === 'source' ? original : copy).keptAfter.get(keepersOf(direction)[side]) ?? new Map<number, undefined>();
  const ports = {
    ...{ source: topicOn('source'), destination: topicOn('destination'), cursors: { load } },
    ...{ brokerCopies: new BrokerCopies(from), floors: copy.floors, forgetLayouts: () => layouts.clear() },
    frontiers: new Map(Array.from(original.floors, ([id, floor]) => [id, later(floor, original.ends.get(id))])),
    sparing: { ledgers: original.ledgers, destinationEnds: copy.ends, isSampled: options.isSampled },
    receivesCopies: cursorsIn(copy, from).size > 0,
    listing: { ledgers: original.ledgers, floors: original.floors, keptAfter: keptOn('source') },
  };
  // A subscription begins at the end. If it came after the comparison, nothing would keep the entries that were stored meanwhile.
  const hold = async () => {
    for (const side of ['source', 'destination'] as const) {
      options.signal.throwIfAborted();
      const unkept = [...(await ports[side].layout()).segments].filter(([id]) => !keptOn(side).has(id));
      const name = keepersOf(direction)[side];
      await Promise.all(unkept.map(([, segment]) => direction[side].keep(topic, name, segment, undefined)));
    }
  };
  const keep = async ({ source, destination, gaps = [] }: AuditProgress, isCut: boolean) => {
    for (const side of ['source', 'destination'] as const) {
      const keeps = Array.from((await ports[side].layout()).segments, ([id, segment]) => {
        const { copiesAfter, resume } = destination.get(id) ?? {};
        // While the replicator stands still, `copiesAfter` can stand still too.
        const after = side === 'source' ? source.get(id)?.after : isCut ? later(copiesAfter, resume) : copiesAfter;
        options.signal.throwIfAborted();
        const holds = gaps
          .filter(({ partition }) => partition === id)
          .flatMap((gap): Hold | [] => (side === 'source' ? gap : (gap.copies ?? [])));
        const keepAfter = (place: SourcePosition | undefined) =>
          direction[side].keep(topic, keepersOf(direction)[side], segment, place);
        return after === 'end' || release(keepAfter, after, holds);
      });
      await Promise.all(keeps);
    }
  };
  // Pulsar's replicator repeats its last messages after each unload.
  const allowsDuplicates = async () => (await direction.destination.deduplicates?.(topic)) === false;
  return { ...ports, store: direction.destination.auditStore(topic, from), hold, keep, allowsDuplicates };
}

/** The entries after a place are needed. Without `last`, they are useless once the first of them is given up. */
interface Hold {
  readonly after: SegmentPlace;
  readonly last?: SourcePosition;
}

/** Moves a subscription to `upTo`, or to the first hold that a quota or an expiry has not moved it past. */
async function release(
  keepAfter: (place: SourcePosition | undefined) => Promise<SourcePosition | undefined>,
  upTo: SourcePosition | undefined,
  holds: readonly Hold[],
): Promise<void> {
  const stood = holds.length === 0 ? undefined : await keepAfter(undefined);
  const kept = holds.filter(({ after, last }) => (last ? !hasReached(stood, last) : hasReached(after, stood)));
  await keepAfter(kept.reduce((place, { after }) => (after === 'end' ? place : earliest(place, after)), upTo));
}

export function classicIdleCheck(direction: ClassicDirection): NonNullable<AuditorOptions['idle']> {
  const { topic, from } = direction;
  const stateOf = async (side: 'source' | 'destination') => {
    const facts = await direction[side].replication(topic);
    if (facts === undefined) return undefined;
    const { layout, floors, ends, keepers } = facts;
    const partitions = Array.from(layout.segments.keys(), (id) => [floors.get(id), ends.get(id)]);
    return [createdAtMsOf(layout), partitions, keepers.get(keepersOf(direction)[side])];
  };
  return {
    store: direction.destination.auditStore(topic, from),
    async fingerprint() {
      const states = await Promise.all([stateOf('source'), stateOf('destination')]);
      return JSON.stringify(states, (_, value) => (typeof value === 'bigint' ? String(value) : value));
    },
  };
}
