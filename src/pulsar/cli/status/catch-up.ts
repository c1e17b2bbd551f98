/** The catch-ups of all processes, as one line for each pair of clusters. */
import { CATCH_UP_LIMITS, type CatchUp, type Health, pairKey } from '../../../supervisor/core/health/index.js';
import { type Group, grouped } from './grouped.js';
import { duration, plural } from './words.js';

type CatchUps = Pick<Health, 'catchUps'>;

export function joinCatchUps(all: readonly CatchUps[]): CatchUps {
  const reported = all.flatMap(({ catchUps = [] }) => catchUps).sort((a, b) => (b.backlog ?? 0) - (a.backlog ?? 0));
  return reported.length === 0 ? {} : { catchUps: grouped(reported, pairKey).map(joined) };
}

/** A figure is known only if each process knows it. The process with the largest backlog names the limit. */
function joined(same: Group<CatchUp>): CatchUp {
  const [{ from, to, limitedBy }] = same;
  const figure = (
    name: Exclude<keyof CatchUp, 'from' | 'to' | 'limitedBy'>,
    join = (a: number, b: number) => a + b,
  ) => {
    const values = same.flatMap((one) => one[name] ?? []);
    return values.length === same.length && { [name]: values.reduce((a, b) => join(a, b)) };
  };
  const sums = { ...figure('backlog'), ...figure('backlogBytes'), ...figure('bytesPerSecond') };
  return { from, to, limitedBy, ...sums, ...figure('remainingMs', Math.max) };
}

export function catchUpLines({ catchUps = [] }: CatchUps): readonly string[] {
  return catchUps.map(({ from, to, backlog, backlogBytes, bytesPerSecond, remainingMs, limitedBy }) => {
    const size = backlogBytes === undefined ? '' : ` (about ${sizeText(backlogBytes)})`;
    const end = remainingMs === undefined ? 'the backlog does not shrink' : `about ${duration(remainingMs)} to go`;
    const parts = [
      backlog === undefined ? 'backlog unknown' : `${plural(backlog, 'entry', 'entries')} left${size}`,
      bytesPerSecond === undefined ? 'rate not measured yet' : `${sizeText(bytesPerSecond)}/s`,
      ...(backlog === undefined || bytesPerSecond === undefined ? [] : [end]),
      // A process of a later version can name another limit.
      `limited by ${CATCH_UP_LIMITS[limitedBy]?.name ?? limitedBy}`,
    ];
    return `catch-up ${from} -> ${to}: ${parts.join(', ')}`;
  });
}

export function sizeText(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const power = Math.max(
    0,
    units.findLastIndex((_, i) => bytes >= 1024 ** i),
  );
  return `${(bytes / 1024 ** power).toFixed(power === 0 ? 0 : 1)} ${units[power]}`;
}
