/** Accepts the settings and the call of the first release, and says what replaces them. */
import { type ConfigDocument, type Group, isGroup } from './document.js';

export interface Translated<T> {
  readonly value: T;
  readonly hints: readonly string[];
}

const NOW_IN_DEFAULTS = ['directions', 'startAt', 'createTopics', 'convergeLayouts'];

/**
 * Moves old settings to their present places. A setting that is also given in its present place is not moved,
 * so that it is refused as unknown.
 */
export function translateSettings({ value: given, placeOf }: ConfigDocument): Translated<Group> {
  if (!isGroup(given)) return { value: {}, hints: [] };
  const value: Record<string, unknown> = { ...given };
  const hints: string[] = [];
  const move = (old: string, place: string, changed: Group) => {
    delete value[old];
    Object.assign(value, changed);
    hints.push(`the setting ${old} is deprecated: write ${place}`);
  };
  for (const key of NOW_IN_DEFAULTS.filter((key) => key in given)) {
    const defaults = value.defaults ?? {};
    if (!isGroup(defaults) || key in defaults) continue;
    const setting = key === 'directions' ? arrows(given[key]) : given[key];
    move(key, `defaults.${key}`, { defaults: { ...defaults, [key]: setting } });
  }
  const { namespaces, topics = [], rate, clusters } = given;
  if (Array.isArray(namespaces) && Array.isArray(topics)) {
    const patterns = namespaces.map((namespace) => `${namespace}/*`);
    move('namespaces', 'tenant/namespace/* in topics', { topics: [...topics, ...patterns] });
  }
  const described = Object.entries(isGroup(clusters) ? clusters : {});
  if (rate !== undefined && described.every(([, cluster]) => isGroup(cluster) && !('rate' in cluster))) {
    const limited = described.map(([name, cluster]) => [name, { ...(cluster as Group), rate }]);
    move('rate', 'rate in each of the clusters', { clusters: Object.fromEntries(limited) });
  }
  // A key without a value is null too, but means an empty group of settings.
  if (given.http === null && placeOf(['http']).source === 'null') {
    value.http = false;
    hints.push('http: null is deprecated: write http: false');
  }
  return { value, hints };
}

/** Writes each pair `[from, to]` as `from -> to`. */
function arrows(directions: unknown): unknown {
  if (!Array.isArray(directions)) return directions;
  return directions.map((pair: unknown) => (Array.isArray(pair) ? pair.join(' -> ') : pair));
}

/** Turns `isthmus [run] --check` into `isthmus check`. */
export function translateCall(args: readonly string[]): Translated<readonly string[]> {
  const others = args.filter((arg, i) => arg !== '--check' && !(i === 0 && arg === 'run'));
  const hasCommand = others[0] !== undefined && !others[0].startsWith('-');
  if (!args.includes('--check') || hasCommand) return { value: args, hints: [] };
  return { value: ['check', ...others], hints: ['--check is deprecated: use isthmus check'] };
}
