/**
 * The judge of progress. Some faults stay for ever, no operator helps, and nothing restarts. All that does not depend on the broken
 * part must finish, and the status must name that part and nothing else.
 */
import type { SupervisorStatus } from '../../../src/index.js';
import { activeOf } from '../broker/disk.js';
import type { World } from '../world.js';
import { missingOf, showMessages } from './copies.js';
import { showDirection } from './record.js';
import { LOSS_CODES } from './truth.js';
import type { Violation } from './violation.js';

/** These reports stand until an operator accepts them. The judge of truth decides whether they are right. */
const STANDING = [...LOSS_CODES, 'clusterWentBack', 'copiesDiffer'];

export function* unfinishedWork(world: World, statuses: readonly SupervisorStatus[]): Iterable<Violation> {
  const problems = statuses.flatMap((status) => status.problems);
  const shown = [...new Set(problems.map(({ code, cause }) => `${code} (${cause})`))].join(', ') || 'no problem';
  for (const direction of world.workingDirections) {
    const waiting = missingOf(world, direction).filter(({ isRetained }) => isRetained);
    if (waiting.length === 0) continue;
    const text = `${showDirection(direction)} lacks ${showMessages(waiting)}. The status shows ${shown}`;
    yield { rule: 'progress: stuck', text };
  }
  const brokenCluster = world.mix.clusters.find((name) => world.broken.has(name));
  if (brokenCluster !== undefined && !problems.some(({ place }) => place.cluster === brokenCluster)) {
    yield { rule: 'progress: unnamed', text: `${brokenCluster} is broken, and the status shows ${shown}` };
  }
  for (const { code, cause, place } of problems) {
    const parts = [place.cluster, place.from, place.to, place.process];
    if (STANDING.includes(code) || parts.some((part) => part !== undefined && world.broken.has(part))) continue;
    yield { rule: 'progress: problem stays', text: `${code} at ${Object.values(place).join(' ')}: ${cause}` };
  }
  if (world.broken.size === 0) yield* unequalLayouts(world);
}

/** Pulsar splits only in the middle, so a topic that begins with three segments never gets the ranges of another. */
function* unequalLayouts({ mix, brokers }: World): Iterable<Violation> {
  if (!mix.convergeLayouts || Object.values(mix.segments).includes(3)) return;
  for (const topic of mix.topics) {
    const shapes = brokers.map(({ disk }) => {
      const layout = disk.scalables.get(topic);
      return layout && activeOf(layout).map((one) => `${one.hashRange.start}/${one.entryBucketSplits.length + 1}`);
    });
    if (new Set(shapes.map(String)).size > 1)
      yield { rule: 'progress: layouts', text: `${topic}: ${shapes.join(' and ')}` };
  }
}
