/** Competes for the leadership of one cluster, and numbers the layout controllers of each term. */

import { checkInteger, messageOf } from '../../../modules/errors.js';
import { after, Backoff, ConcurrencyLimit, orAborted, RETRY, timeOfDay } from '../../../platform/index.js';
import type { ClusterLease, ExchangeHandler, PeerChannel, SupervisedCluster } from '../../ports/index.js';
import { type Context, reportFailure } from './context.js';

/** This process's leadership of one cluster, which entitles it to change that cluster's layouts. */
export interface Leadership {
  /** The term of the lease; undefined if the cluster has no leases. */
  readonly term: number | undefined;
  /** Returns true while this process is certain that it is still the cluster's leader. */
  readonly holds: () => boolean;
  /** Exchanges messages with the layout controllers of the other clusters. */
  readonly channel: PeerChannel;
  /** A new leader starts the controllers of all topics. They take turns, so that other requests to the cluster get through. */
  readonly starts: ConcurrencyLimit;
  /**
   * Returns a term that is higher than that of every earlier controller on this cluster. Otherwise, peers would ignore the
   * controller of a recreated topic, whose layout epoch starts over.
   */
  nextControllerTerm(): number;
}

export interface Candidate {
  readonly channel: PeerChannel;
  readonly handler: ExchangeHandler;
  /** Called when a leadership begins, and with undefined when it ends. Resolves when all that needed the last one has stopped. */
  onChange(leadership: Leadership | undefined): Promise<unknown>;
  /** Returns another cluster that this process has failed to reach for this time, if another process could do its work. */
  cutOffFrom(forMs: number): string | undefined;
}

/** The number of controller terms of one lease. Each start of a layout controller, of any topic, uses the next one. */
const CONTROLLERS_PER_LEASE = 2 ** 20;
const STARTS_AT_ONCE = 32;
/** A leader that is cut off offers its lease after this time. Each offer doubles it, because in an outage no process does better. */
const OFFER_MS = { first: 90_000, most: 3_600_000 };

/** Leads the cluster whenever this process gets its lease, until the supervisor stops. Never rejects. */
export async function competeFor(cluster: SupervisedCluster, candidate: Candidate, context: Context): Promise<void> {
  const { stopping, clock } = context;
  const backoff = new Backoff(clock, RETRY.lock, context.random);
  let failure: string | undefined;
  const onFailure = (reason: string) => {
    if (reason !== failure && !stopping.aborted) context.emit({ type: 'cannotLead', cluster: cluster.name, reason });
    failure = reason;
  };
  const offer = { afterMs: OFFER_MS.first };
  if (cluster.lead === undefined) return leadAlone(candidate, context);
  while (!stopping.aborted) {
    let lease: ClusterLease | undefined;
    try {
      lease = await cluster.lead(stopping, onFailure);
      checkInteger('the term of the lease', lease.term, 1, 2 ** 32);
      failure = undefined;
      backoff.reset();
      if (!stopping.aborted) await leadWith(lease, cluster.name, candidate, offer, context);
    } catch (error) {
      onFailure(messageOf(error));
    }
    await reportFailure(context, { cluster: cluster.name }, () => lease?.release?.());
    await backoff.wait(stopping);
  }
}

/** Leads a cluster that has no other process. The time of day numbers the controllers, because nothing stores a term. */
async function leadAlone({ channel, onChange }: Candidate, { clock }: Context): Promise<void> {
  let last = 0;
  const nextControllerTerm = () => {
    last = Math.max(last + 1, Math.floor(timeOfDay(clock)));
    return last;
  };
  await onChange({
    term: undefined,
    holds: () => true,
    channel,
    starts: new ConcurrencyLimit(STARTS_AT_ONCE),
    nextControllerTerm,
  });
}

/** Leads until the lease ends, and returns when everything that needed it has stopped. */
async function leadWith(
  lease: ClusterLease,
  cluster: string,
  candidate: Candidate,
  offer: { afterMs: number },
  context: Context,
): Promise<void> {
  const { term } = lease;
  const { promise: ended, resolve: end } = Promise.withResolvers<string>();
  void lease.ended?.then(end, (error: unknown) => end(messageOf(error)));
  let controllers = 0;
  const nextControllerTerm = () => {
    // Resign early enough for the controllers that are about to start. The next lease has a higher term.
    if (controllers >= CONTROLLERS_PER_LEASE / 2) end('its controller terms are used up');
    return term * CONTROLLERS_PER_LEASE + controllers++;
  };
  const offerIfCutOff = () => {
    const other = candidate.cutOffFrom(OFFER_MS.first);
    offer.afterMs = other === undefined ? OFFER_MS.first : Math.min(2 * offer.afterMs, OFFER_MS.most);
    if (other === undefined) cancelOffer = after(context.clock, offer.afterMs, offerIfCutOff);
    else end(`it cannot reach cluster ${other}, and lets another process try`);
  };
  let cancelOffer = after(context.clock, offer.afterMs, offerIfCutOff);
  let isOver = false;
  const holds = () => !isOver && (lease.holds?.() ?? true);
  const stopAnswering = lease.answerPeers?.(candidate.handler);
  context.emit({ type: 'leading', cluster, term });
  const starts = new ConcurrencyLimit(STARTS_AT_ONCE);
  void candidate.onChange({ term, holds, channel: candidate.channel, starts, nextControllerTerm });
  const reason = await orAborted(ended, context.stopping).catch(() => undefined);
  isOver = true;
  cancelOffer();
  const stopped = candidate.onChange(undefined);
  await reportFailure(context, { cluster }, () => stopAnswering?.());
  await stopped;
  if (reason !== undefined && !context.stopping.aborted) context.emit({ type: 'leadershipLost', cluster, reason });
}
