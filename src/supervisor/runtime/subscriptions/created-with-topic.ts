/** A topic that isthmus creates can get the subscriptions of its source. Those that are synced become mirrors without a command. */

import { messageOf } from '../../../modules/errors.js';
import { allEnded } from '../../../platform/index.js';
import { coverOf } from '../../core/selection/index.js';
import type { CreationResult, SubscriptionCluster, TopicAdmin, TopicAttributes } from '../../ports/index.js';
import { noteCreated } from './stored-roles.js';

interface NewTopic {
  readonly cluster: () => SubscriptionCluster | undefined;
  /** The setting `subscriptions`. An application may use each other subscription there, so only a command makes that a mirror. */
  readonly entries: () => readonly string[];
}

type Subscriptions = TopicAttributes['subscriptions'];

const NO_ATTRIBUTES: TopicAttributes = { properties: {}, policies: {}, subscriptions: {} };

/** Returns an admin for one topic, which stores with the roles that isthmus has created its subscriptions. */
export function notingSubscriptions(admin: TopicAdmin, topic: NewTopic): TopicAdmin {
  const notes = new CreationNotes(topic);
  const add = admin.addAttributes?.bind(admin);
  return {
    lookUps: admin.lookUps,
    async create(name, creation, signal, attributes) {
      const result = await admin.create(name, creation, signal, attributes);
      return notes.after(result, notes.synced(attributes?.subscriptions ?? {}));
    },
    ...(add && {
      async addAttributes(name, kind, attributes, signal) {
        const lacking = await notes.lacking(notes.synced(attributes.subscriptions));
        return notes.after(await add(name, kind, attributes, signal), lacking);
      },
    }),
  };
}

class CreationNotes {
  /** The subscriptions that are created, and whose note may not be stored. */
  private unnoted: Subscriptions = {};

  constructor(private readonly topic: NewTopic) {}

  synced(all: Subscriptions): Subscriptions {
    return filtered(all, (name) => coverOf(this.topic.entries(), name) === 'listed');
  }

  /** A request for a subscription also succeeds if an application has created it meanwhile. */
  async lacking(wanted: Subscriptions): Promise<Subscriptions> {
    const existing = Object.keys(wanted).length > 0 ? await this.topic.cluster()?.names?.() : undefined;
    return filtered(wanted, (name) => existing?.includes(name) === false);
  }

  /** If a note cannot be stored, its subscription counts as missing, so that the topic creator retries it. */
  async after(result: CreationResult, requested: Subscriptions): Promise<CreationResult> {
    if (result.type !== 'done' && result.type !== 'incomplete') return result;
    const missing = result.type === 'done' ? NO_ATTRIBUTES : result.missing;
    if (missing === undefined) return result;
    const created = filtered(requested, (name) => !Object.hasOwn(missing.subscriptions, name));
    this.unnoted = { ...this.unnoted, ...created };
    const names = Object.keys(this.unnoted);
    const cluster = names.length > 0 ? this.topic.cluster() : undefined;
    if (cluster === undefined) return result;
    try {
      await allEnded(names.map((name) => noteCreated(cluster, name)));
      this.unnoted = {};
      return result;
    } catch (error) {
      const failure = `the roles of its subscriptions: ${messageOf(error)}`;
      return {
        type: 'incomplete',
        reason: result.type === 'done' ? failure : `${result.reason}; ${failure}`,
        missing: { ...missing, subscriptions: { ...missing.subscriptions, ...this.unnoted } },
      };
    }
  }
}

function filtered(all: Subscriptions, isWanted: (name: string) => boolean): Subscriptions {
  return Object.fromEntries(Object.entries(all).filter(([name]) => isWanted(name)));
}
