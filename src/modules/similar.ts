/** Finds what a user may have meant by a word that does not exist. */

/** Longer words are not compared, because the time grows with the product of the lengths. */
const MAX_LENGTH = 300;
const MAX_NAMED = 3;

/** The candidates that are nearest to the word, if any is near. Of a name with slashes, the last part alone also counts. */
export function similar(word: string, candidates: Iterable<string>): readonly string[] {
  if (word.length > MAX_LENGTH) return [];
  const given = word.toLowerCase();
  const last = lastPart(given);
  const limit = last.length < 6 ? 1 : 2;
  const costs = Array.from(new Set(candidates), (name) => {
    const known = name.toLowerCase();
    const isAkin = last.length > 1 && (known.startsWith(given) || lastPart(known) === last);
    const cost = Math.abs(known.length - given.length) > limit ? limit + 1 : distance(given, known);
    return { name, cost: cost <= limit ? cost : isAkin ? limit + 1 : Number.POSITIVE_INFINITY };
  });
  const least = costs.reduce((lowest, { cost }) => Math.min(lowest, cost), limit + 1);
  return costs.flatMap(({ name, cost }) => (cost === least ? [name] : [])).slice(0, MAX_NAMED);
}

/** A sentence to append to a message, with the full stop before it. Empty if nothing is near. */
export function didYouMean(word: string, candidates: Iterable<string>, prefix = ''): string {
  const names = similar(word, candidates).map((name) => `${prefix}${name}`);
  return names.length === 0 ? '' : `. Did you mean ${names.join(' or ')}?`;
}

function lastPart(name: string): string {
  return name.slice(name.lastIndexOf('/') + 1);
}

/** The number of characters to insert, delete, replace or swap with a neighbour. */
function distance(a: string, b: string): number {
  const at = (row: readonly number[], j: number) => row[j] ?? Number.POSITIVE_INFINITY;
  let older: readonly number[] = [];
  let above: readonly number[] = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const replaced = at(above, j - 1) + Number(a[i - 1] !== b[j - 1]);
      const isSwapped = a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      row.push(Math.min(at(above, j) + 1, at(row, j - 1) + 1, replaced, isSwapped ? at(older, j - 2) + 1 : replaced));
    }
    [older, above] = [above, row];
  }
  return at(above, b.length);
}
