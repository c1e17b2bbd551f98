/** The number of random cases of a slow test: all of them in `npm run test:random`, and a quarter in `npm test`. */
export function cases(all: number): number {
  return process.env.ISTHMUS_CASES === 'all' ? all : Math.ceil(all / 4);
}
