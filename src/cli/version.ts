import { readFileSync } from 'node:fs';

/** The version of the package. Its package.json is two folders above this file, in the sources and in the built package. */
export const { version: VERSION } = JSON.parse(
  readFileSync(new URL('../../package.json', import.meta.url), 'utf8'),
) as {
  readonly version: string;
};
