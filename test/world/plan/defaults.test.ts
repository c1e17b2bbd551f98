/** Most users set few options, so the random worlds must run the product with its defaults too. */
import { isDeepStrictEqual } from 'node:util';
import { expect, it } from 'vitest';
import { defaultSettings } from '../../../src/supervisor/core/selection/topic-settings.js';
import { Product } from '../actors/product.js';
import { Loop } from '../machine/loop.js';
import type { Mix } from './mix.js';
import { drawPlan } from './plan.js';

/** The names of the settings and options in which a world differs from the defaults. */
function changedIn(mix: Mix): string[] {
  const usual = new Map(Object.entries(defaultSettings(mix.clusters)));
  const { sleepAfterMs, memoryBytes, hasNearClusters } = mix;
  const options = Object.entries({ sleepAfterMs, memoryBytes, hasNearClusters }).filter(([, value]) => value);
  const settings = Object.entries(new Product(new Loop(1), mix).settings().defaults ?? {}).filter(
    ([name, value]) => !isDeepStrictEqual(value || false, usual.get(name) || false),
  );
  return [...options, ...settings].map(([name]) => name);
}

const mixes = Array.from({ length: 2_000 }, (_, i) => drawPlan(i + 1).mix);
const changes = mixes.filter(({ move }) => move === undefined).map(changedIn);

it('some worlds replicate with nothing but the defaults', () => {
  expect(changes.filter((names) => names.length === 0).length).toBeGreaterThan(changes.length / 50);
});

it('some worlds sync a subscription without naming the active cluster', () => {
  const syncing = changes.filter((names) => names.includes('subscriptions'));
  expect(syncing.filter((names) => !names.includes('active')).length).toBeGreaterThan(syncing.length / 10);
});
