/** Runs the scripts of all traits on a broker, or on the model. */
import { tokenOf } from '../broker/access.js';
import type { Broker } from '../broker/broker.js';
import { addressesOf, onModel, onModels } from '../on-model.js';
import { ATTRIBUTE_TRAITS, MAX_MESSAGE_BYTES } from './attributes.js';
import { CLIENT_TRAITS } from './clients.js';
import { END_TRAITS } from './ends.js';
import { FENCE_TRAITS } from './fences.js';
import { Lab, type Site } from './lab.js';
import { LATE_COPY_TRAITS } from './late-copies.js';
import { LAYOUT_TRAITS } from './layouts.js';
import { LEDGER_TRAITS } from './ledgers.js';
import { LIMIT_TRAITS } from './limits.js';
import { POLICY_TRAITS } from './policies.js';
import { REPLICATION_TRAITS } from './replication.js';
import { SUBSCRIPTION_TRAITS } from './subscriptions.js';

/** These need two clusters with tokens: `a` with Pulsar 5.0.1, and `b` with 4.0.8. */
export const PAIR_TRAITS = {
  ...REPLICATION_TRAITS,
  ...SUBSCRIPTION_TRAITS,
  ...LIMIT_TRAITS,
  ...LATE_COPY_TRAITS,
  ...FENCE_TRAITS,
};

export const TRAITS = {
  ...{ ...LEDGER_TRAITS, ...CLIENT_TRAITS, ...LAYOUT_TRAITS },
  ...{ ...POLICY_TRAITS, ...ATTRIBUTE_TRAITS, ...END_TRAITS, ...PAIR_TRAITS },
};

/** The file with the observations of a real broker, by trait. */
export const OBSERVED = new URL('./observed.json', import.meta.url);

export async function observe(trait: string, site: Site): Promise<readonly string[]> {
  const lab = new Lab(site, `public/trait-${Object.keys(TRAITS).indexOf(trait)}`);
  await TRAITS[trait]?.(lab).catch((error) => lab.see('failed', String(error)));
  await lab.client.close();
  return lab.observations;
}

export function observeModel(trait: string): Promise<readonly string[]> {
  if (trait in PAIR_TRAITS) {
    const a = { hasTokens: true, hasTopicPolicies: true, deletesIdleTopics: true };
    const pair = { a, b: { ...a, olderVersion: '4.0.8' } } as const;
    return onModels(pair, ({ a, b }) => observe(trait, { ...siteOf(a), peer: siteOf(b) }));
  }
  const isFull = trait in ATTRIBUTE_TRAITS;
  const settings = isFull ? { hasTokens: true, hasTopicPolicies: true, maxMessageBytes: MAX_MESSAGE_BYTES } : {};
  return onModel((broker) => observe(trait, siteOf(broker)), settings);
}

function siteOf(broker: Broker): Site {
  const restart = async (how: 'killed' | 'stopped', meanwhile = () => {}) => {
    broker.end(how);
    meanwhile();
    await new Promise((resolve) => setTimeout(resolve, 5_000));
    broker.start();
  };
  const token = (role: string, seconds: number) => tokenOf({ role, expiresAtMs: Date.now() + 1_000 * seconds });
  return {
    ...addressesOf(broker.name),
    ...(broker.settings.hasTokens && { token }),
    kill: () => restart('killed'),
    async backUp() {
      await restart('stopped');
      const disk = structuredClone(broker.disk);
      return () => restart('killed', () => void Object.assign(broker, { disk }));
    },
  };
}
