/**
 * `npm run test:more -- traits [TEXT...]`: starts real brokers, runs the script of each trait on them and on the model, and prints where
 * they differ. TEXT chooses the traits whose titles contain it. With `--record`, it also stores the observations of the real
 * brokers, with which the quick tests compare the model.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { backUp, restore } from '../../../scripts/chaos/backups.js';
import { type Broker, type BrokerOptions, startNamed } from '../../../scripts/real-brokers/brokers.js';
import { addressOf } from '../../../scripts/real-brokers/replicating.js';
import { rest } from '../../../scripts/real-brokers/rest.js';
import { ConcurrencyLimit } from '../../../src/platform/index.js';
import { ATTRIBUTE_TRAITS, MAX_MESSAGE_BYTES } from './attributes.js';
import { END_TRAITS } from './ends.js';
import type { Site } from './lab.js';
import { OBSERVED, observe, observeModel, PAIR_TRAITS, TRAITS } from './traits.js';

const { values, positionals } = parseArgs({ allowPositionals: true, options: { record: { type: 'boolean' } } });
const chosen = Object.keys(TRAITS).filter(
  (one) => positionals.length === 0 || positionals.some((part) => one.includes(part)),
);
const real = new Map<string, readonly string[]>();

const policies = { systemTopicEnabled: true, topicLevelPoliciesEnabled: true };
const full = { secure: true, maxMessageBytes: MAX_MESSAGE_BYTES, settings: policies };
await Promise.all([
  observeAll(
    chosen.filter((one) => !(one in ATTRIBUTE_TRAITS || one in END_TRAITS || one in PAIR_TRAITS)),
    { shortChecks: true },
    6,
  ),
  // One after the other, so that at most two brokers run.
  observeAll(
    chosen.filter((one) => one in ATTRIBUTE_TRAITS),
    full,
    6,
  ).then(() =>
    observeAll(
      chosen.filter((one) => one in END_TRAITS),
      {},
      1,
    ),
  ),
]);
await observePair(chosen.filter((one) => one in PAIR_TRAITS));
if (values.record) {
  const before = JSON.parse(readFileSync(OBSERVED, 'utf8'));
  const all = Object.keys(TRAITS).map((trait) => [trait, real.get(trait) ?? before[trait]]);
  writeFileSync(OBSERVED, `${JSON.stringify(Object.fromEntries(all), undefined, 2)}\n`);
}

let equal = 0;
for (const [trait, seen] of real) {
  const model = await observeModel(trait);
  const lines = Array.from({ length: Math.max(seen.length, model.length) }, (_, i) =>
    seen[i] === model[i] ? '' : `\n  broker: ${seen[i]}\n  model:  ${model[i]}`,
  );
  if (lines.join('') === '') equal++;
  else console.log(`${trait}${lines.join('')}`);
}
console.log(`the model and the broker agree on ${equal} of ${real.size} traits`);
process.exitCode = equal > 0 && equal === real.size ? 0 : 1;

async function observeAll(traits: readonly string[], options: BrokerOptions, atOnce: number): Promise<void> {
  if (traits.length === 0) return;
  const brokers = await startNamed(['a'], () => options);
  const turns = new ConcurrencyLimit(atOnce);
  const observing = brokers.all.flatMap((broker) =>
    traits.map(async (trait) => real.set(trait, await turns.run(() => observe(trait, siteOf(broker))))),
  );
  await Promise.all(observing).finally(() => brokers.stop());
}

async function observePair(traits: readonly string[]): Promise<void> {
  if (traits.length === 0) return;
  const brokers = await startNamed(['a', 'b'], (i) => ({
    version: i === 0 ? 5 : 4,
    secure: true,
    shortChecks: true,
    settings: policies,
  }));
  const [a, b] = brokers.all as [Broker, Broker];
  try {
    for (const [one, other] of [
      [a, b],
      [b, a],
    ] as const) {
      await rest(one, 'PUT', `clusters/${other.name}`, addressOf(other));
      await rest(one, 'POST', 'tenants/public', { allowedClusters: ['a', 'b'] });
    }
    const site = { ...siteOf(a), peer: siteOf(b) };
    const turns = new ConcurrencyLimit(8);
    await Promise.all(traits.map(async (trait) => real.set(trait, await turns.run(() => observe(trait, site)))));
  } finally {
    await brokers.stop();
  }
}

function siteOf(broker: Broker): Site {
  const { secure, serviceUrl, adminUrl } = broker;
  return {
    serviceUrl: secure?.plainServiceUrl ?? serviceUrl,
    adminUrl: secure?.plainAdminUrl ?? adminUrl,
    ...(secure && { token: (role: string, seconds: number) => secure.token(role, { expiresInSeconds: seconds }) }),
    kill: () => broker.kill().then(() => broker.restart()),
    backUp: () => backUp(broker).then(() => () => restore(broker)),
  };
}
