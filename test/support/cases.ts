/** The number of random cases of a slow test: all of them if ISTHMUS_CASES is `all`, and otherwise a quarter. */
export function cases(all: number): number {
  return process.env.ISTHMUS_CASES === 'all' ? all : Math.ceil(all / 4);
}
