/** A topic that isthmus creates can get the subscriptions of its source. Those that are synced become mirrors without a command. */
import { coverOf } from '../../core/selection/index.js';
import { messageOf } from '../../modules/errors.js';
import { allEnded } from '../../platform/index.js';
import type { CreationResult, SubscriptionCluster, TopicAdmin, TopicAttributes } from '../../ports/index.js';
import { noteCreated } from './stored-roles.js';

interface NewTopic {
  readonly cluster: () => SubscriptionCluster | undefined;
  /** The setting `subscriptions`. An application may use each other subscription there, so only a command makes that a mirror. */
  readonly entries: () => readonly string[];
}

const NO_ATTRIBUTES: TopicAttributes = { properties: {}, policies: {}, subscriptions: {} };

/** Returns an admin for one topic, which stores with the roles that isthmus has created its subscriptions. */
export function notingSubscriptions(admin: TopicAdmin, topic: NewTopic): TopicAdmin {
  const { lookUps } = admin;
  const add = admin.addAttributes?.bind(admin);
  return {
    lookUps,
    create: async (name, creation, signal, attributes) =>
      noted(await admin.create(name, creation, signal, attributes), attributes, topic),
    ...(add && {
      addAttributes: async (name, kind, attributes, signal) =>
        noted(await add(name, kind, attributes, signal), attributes, topic),
    }),
  };
}

/** If the note cannot be stored, the subscriptions count as missing. The topic creator then retries them. */
async function noted(result: CreationResult, wanted = NO_ATTRIBUTES, topic: NewTopic): Promise<CreationResult> {
  if (result.type !== 'done' && result.type !== 'incomplete') return result;
  const missing = result.type === 'done' ? NO_ATTRIBUTES : (result.missing ?? wanted);
  const created = Object.entries(wanted.subscriptions).filter(
    ([name]) => !Object.hasOwn(missing.subscriptions, name) && coverOf(topic.entries(), name) === 'listed',
  );
  const cluster = created.length > 0 ? topic.cluster() : undefined;
  if (cluster === undefined) return result;
  try {
    await allEnded(created.map(([name]) => noteCreated(cluster, name)));
    return result;
  } catch (error) {
    const failure = `the roles of its subscriptions: ${messageOf(error)}`;
    return {
      type: 'incomplete',
      reason: result.type === 'done' ? failure : `${result.reason}; ${failure}`,
      missing: { ...missing, subscriptions: { ...missing.subscriptions, ...Object.fromEntries(created) } },
    };
  }
}
