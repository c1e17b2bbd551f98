/** The errors in a configuration, each with its line. They never quote a secret. */

/** The configuration is invalid. `faults` has one line for each error. */
export class ConfigError extends Error {
  constructor(readonly faults: readonly string[]) {
    super(faults.join('\n'));
  }
}

/** The keys and list positions that lead to a value. */
export type Path = readonly PropertyKey[];

export interface Fault {
  readonly line: number;
  readonly text: string;
}

export const MAX_FAULTS = 20;

export function errorOf(file: string, faults: readonly Fault[]): ConfigError {
  const first = faults.toSorted((a, b) => a.line - b.line).slice(0, MAX_FAULTS);
  const more = faults.length - first.length;
  return new ConfigError([
    ...first.map(({ line, text }) => `${file}:${line}: ${withoutMisplacedSecrets(text)}`),
    ...(more === 0 ? [] : [`${file}: and ${more} more errors`]),
  ]);
}

/** Hides what looks like a secret in a place where none belongs: the credentials in a URL, and JSON web tokens. */
export function withoutMisplacedSecrets(text: string): string {
  return text.replace(/\/\/[^\s"]{0,200}@/g, '//...@').replace(/\beyJ[\w.-]{8,}/g, '...');
}

export function shortened(text: string): string {
  const hidden = withoutMisplacedSecrets(text.slice(0, 1_000));
  return hidden.length > 120 ? `${hidden.slice(0, 120)}...` : hidden;
}
