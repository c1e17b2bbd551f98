/** Finds the directions whose entries cross a link twice, because no process runs beside their source. */
import { detourOf } from '../../core/routing/index.js';
import { settingsFor } from '../../core/selection/index.js';
import type { PlacedFinding } from '../../ports/index.js';
import type { Survey } from '../../ports/private/index.js';

/** `places` has the setting `nearCluster` of each process that has it. Each direction is reported once for all topics. */
export function placementFindings(
  { selection, selected }: Pick<Survey, 'selection' | 'selected'>,
  places: readonly string[],
): readonly PlacedFinding[] {
  const findings = new Map<string, PlacedFinding>();
  for (const topic of selected) {
    const { directions } = settingsFor(selection, topic);
    for (const [from, to] of directions) {
      const detours = places.map((near) => detourOf(near, { from, to }, directions));
      const what = detours[Math.max(0, places.indexOf(to))];
      if (what === undefined || detours.includes(undefined)) continue;
      const where = `direction ${from} -> ${to}`;
      const remedy = `run a process beside ${from} too, with nearCluster: ${from}`;
      findings.set(where, { severity: 'advice', code: 'farFromSource', place: { from, to }, where, what, remedy });
    }
  }
  return [...findings.values()];
}
