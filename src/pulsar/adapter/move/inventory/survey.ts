/** Keeps the facts of one move. The clients are read each time. The attributes take a request each, and are read again when they are old. */

import { systemClock } from '../../../../platform/index.js';
import {
  configuredMove,
  type Moves,
  namespaceOf,
  type Selection,
  standbysOf,
} from '../../../../supervisor/core/selection/index.js';
import type { Policy, PulsarAdmin } from '../../admin/index.js';
import { scopesOf, TimedCache, withScopes } from '../../admin/index.js';
import { RequestError, storeOf } from '../../topic/index.js';
import { listTopics } from '../topics.js';
import type { Facts } from './facts.js';
import { mayFill } from './namespace.js';
import { listedIn, policiesOf } from './policies.js';
import { type End, readAttributes, readClients, readSequenceIds } from './read.js';
import { retryTopicsOf } from './retry-topics.js';

export interface Surveyed {
  readonly move: Facts['move'];
  readonly moves: () => Moves;
  readonly selection?: (() => Selection) | undefined;
  readonly source: End;
  readonly destination: End;
  readonly subscriptionPrefix: string;
  readonly hasBegun: boolean;
}

const LIST_MS = 15_000;

export class Survey {
  readonly refusals = new Map<string, string>();
  last: Facts | undefined;
  private readAtMs = 0;

  constructor(readonly of: Surveyed) {}

  /** The move with the present value of `accept`, which can change while the move runs. */
  get move(): Facts['move'] {
    const { move, moves } = this.of;
    return { ...move, accept: (configuredMove(moves(), move) ?? move).accept };
  }

  /** `listAgeMs` is how old the list of the source's namespace may be. */
  async read(maxAge: number | Promise<number>, listAgeMs = LIST_MS): Promise<Facts> {
    const { move } = this;
    const { moves, selection, source, destination, subscriptionPrefix: prefix, hasBegun } = this.of;
    const nowMs = systemClock.now();
    const [maxAgeMs, ofSource, ofDestination, topics] = await Promise.all([
      maxAge,
      readClients(source, prefix),
      readClients(destination, prefix),
      topicsOf(source.cluster.admin, namespaceOf(move.topic), listAgeMs),
    ]);
    const kept = nowMs - this.readAtMs < maxAgeMs ? this.last : undefined;
    const policies = policiesOf(ofSource.subscriptions);
    const [from, to, sequenceIds] = await Promise.all([
      kept?.source ?? readAttributes(source, policies),
      kept?.destination ?? readAttributes(destination, policies),
      kept?.sequenceIds ?? readSequenceIds(source, ofSource, prefix),
    ]);
    if (kept === undefined) this.readAtMs = nowMs;
    const admins = { source: source.cluster.admin, destination: destination.cluster.admin };
    this.last = {
      willFill:
        !hasBegun &&
        typeof to.namespace !== 'string' &&
        (await mayFill({ move, moves: moves(), ...admins }, to.namespace)),
      ...{ move, sequenceIds, refusals: this.refusals },
      skipsCompactedView: ofSource.isCompacted && (await this.skipsCompactedView()),
      source: { ...from, ...ofSource },
      destination: { ...to, ...ofDestination },
      standbys: selection ? standbysOf(selection(), move.as, move.to, listedIn('replication', to)) : [],
      retryTopics: retryTopicsOf(move, moves(), ofSource.subscriptions, topics, source.partitions === undefined),
    };
    return this.last;
  }

  /** Earlier releases moved a compacted source only if that was accepted, and stored no record of its view. */
  private async skipsCompactedView(): Promise<boolean> {
    const [{ move }, { destination, hasBegun }] = [this, this.of];
    if (!hasBegun || !move.accept?.includes('compacted')) return false;
    const store = storeOf(move.topic, move.from, move.to, move.as);
    return (await destination.cluster.state.loadMove(store, 'compacted')) === undefined;
  }

  /** Reads the destination again after it was changed. Of the policies of its topic, only the given ones can be different. */
  async readBack(facts: Facts, changed: readonly Policy[]): Promise<Facts> {
    const before = facts.destination.policies;
    const now = await readAttributes(this.of.destination, changed);
    const read = now.policies;
    const policies =
      read === 'unreadable' || before === 'unreadable'
        ? read
        : changed.reduce((all, { name }) => withScopes(all, name, scopesOf(read, name)), before);
    this.last = { ...facts, destination: { ...facts.destination, ...now, policies } };
    return this.last;
  }
}

/** The moves of a namespace share its list. Otherwise, the traffic would grow with the square of their number. */
const LISTS = new TimedCache<ReadonlySet<string>>(LIST_MS);

export function topicsOf(admin: PulsarAdmin, namespace: string, maxAgeMs: number): Promise<ReadonlySet<string>> {
  const list = async () => new Set(await listTopics(admin, namespace).catch(unlessForbidden));
  return LISTS.get(admin, namespace, list, maxAgeMs);
}

/** Credentials that may not list a namespace may not read its policies either, and the inventory names that. */
function unlessForbidden(error: unknown): readonly string[] {
  if (error instanceof RequestError && error.type === 'unauthorized') return [];
  throw error;
}
