/** The judge of the audit on a scalable topic: it runs while it is selected, and warns of deleted messages only if there are some. */
import type { SupervisorStatus } from '../../../src/index.js';
import type { World } from '../world.js';
import { type Direction, isAt, showDirection } from './record.js';
import type { Violation } from './violation.js';

/** Call this with each status. */
export function noteAudits({ record, loop }: World, { audits }: SupervisorStatus): void {
  for (const { verifiedUpToMs: upToMs, ...audit } of audits) {
    const earlier = record.verified.get(showDirection(audit)) ?? [];
    if (upToMs !== undefined && upToMs > (earlier.at(-1)?.upToMs ?? 0))
      record.verified.set(showDirection(audit), [...earlier, { upToMs, shownAtMs: loop.nowMs }]);
  }
}

/** The judge leaves out the messages that were stored this close to either end of a verified period. */
const EDGE_MS = 1_000;

/** An audit has compared at least as many messages as were stored, and then copied, in the period that its status calls verified. */
export function* overstatedAudits(world: World, { audits }: SupervisorStatus): Iterable<Violation> {
  for (const { verifiedSinceMs: sinceMs = 0, verifiedUpToMs: upToMs = 0, compared = 0, ...audit } of audits) {
    const direction = world.directions.find((one) => isAt(audit, one));
    if (direction === undefined || world.mix.move !== undefined) continue;
    const storedOn = (cluster: string) =>
      world.broker(cluster).disk.history.filter(({ topic }) => topic === audit.topic);
    const own = storedOn(direction.from)
      .filter(({ entry, atMs }) => entry.origin === undefined && atMs > sinceMs + EDGE_MS && atMs < upToMs - EDGE_MS)
      .flatMap(({ entry }) => entry.payloads);
    if (own.length <= compared) continue;
    const copied = new Set(storedOn(direction.to).flatMap(({ entry }) => entry.payloads));
    const verified = new Set(own.filter((payload) => copied.has(payload))).size;
    if (verified <= compared) continue;
    const text = `the audit of ${showDirection(direction)} calls ${verified} messages verified, and has compared ${compared}`;
    yield { rule: 'truth: too little compared', text };
  }
}

/** True if a cluster has deleted a message of the direction before any status called it verified. A retention only delays that. */
export function hasDeletedUnverified(world: World, direction: Direction, side: 'from' | 'to'): boolean {
  const { record } = world;
  const verified = record.verified.get(showDirection(direction)) ?? [];
  return world.broker(direction.from).disk.history.some(({ topic, entry, atMs: storedAtMs }) => {
    const deletions = entry.payloads.flatMap((payload) => record.messages.get(payload)?.deletions ?? []);
    return (
      topic === direction.topic &&
      deletions.some(
        ({ cluster, atMs }) =>
          cluster === direction[side] && !verified.some((one) => one.shownAtMs <= atMs && one.upToMs > storedAtMs),
      )
    );
  });
}

/** A demand for the end of a world: each audit has compared since the last fault. That of a move ends with the cut-over. */
export function* restingAudits(world: World, statuses: readonly SupervisorStatus[]): Iterable<Violation> {
  const { mix, broken, calmAtMs } = world;
  const audits = statuses.flatMap((status) => status.audits);
  for (const direction of mix.audit && mix.move === undefined && broken.size === 0 ? world.directions : []) {
    if (!audits.some((audit) => isAt(audit, direction) && (audit.verifiedUpToMs ?? 0) > calmAtMs))
      yield { rule: 'progress: audit', text: `the audit of ${showDirection(direction)} does not compare` };
  }
}
