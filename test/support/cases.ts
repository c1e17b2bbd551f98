/** The number of random cases of a slow test: all of them if ISTHMUS_CASES is `all`, and otherwise an eighth. */
export function cases(all: number): number {
  return process.env.ISTHMUS_CASES === 'all' ? all : Math.ceil(all / 8);
}

/** The same share of a list of slow cases, spread evenly, with its first and its last element. */
export function sampleOf<Case>(all: readonly Case[]): Case[] {
  const step = (all.length - 1) / Math.max(1, cases(all.length) - 1);
  const chosen = new Set(all.map((_, i) => Math.round(i * step)));
  return all.filter((_, i) => chosen.has(i));
}
