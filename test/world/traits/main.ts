/**
 * `npm run world:traits`: starts a real broker, runs the script of each trait on it and on the model, and prints where they differ.
 * With `-- --record`, it also stores the observations of the real broker, with which the quick tests compare the model.
 */
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { startNamed } from '../../../scripts/real-brokers/brokers.js';
import { ConcurrencyLimit } from '../../../src/platform/index.js';
import { OBSERVED, observe, observeModel, TRAITS } from './traits.js';

const { values } = parseArgs({ options: { record: { type: 'boolean' } } });
const brokers = await startNamed(['a'], () => ({ shortChecks: true }));
const turns = new ConcurrencyLimit(6);
const observing = brokers.all.flatMap((broker) =>
  Object.keys(TRAITS).map(async (trait) => [trait, await turns.run(() => observe(trait, broker))] as const),
);
const real = await Promise.all(observing).finally(() => brokers.stop());
if (values.record) writeFileSync(OBSERVED, `${JSON.stringify(Object.fromEntries(real), undefined, 2)}\n`);

let equal = 0;
for (const [trait, seen] of real) {
  const model = await observeModel(trait);
  const lines = Array.from({ length: Math.max(seen.length, model.length) }, (_, i) =>
    seen[i] === model[i] ? '' : `\n  broker: ${seen[i]}\n  model:  ${model[i]}`,
  );
  if (lines.join('') === '') equal++;
  else console.log(`${trait}${lines.join('')}`);
}
console.log(`the model and the broker agree on ${equal} of ${real.length} traits`);
process.exitCode = equal === real.length ? 0 : 1;
