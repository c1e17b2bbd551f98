/** Replaces environment variables in a value, as a shell does: `${NAME}`, `${NAME:-default}`, `${NAME:?message}`. */

const VARIABLE = /\$(\$?)\{(?:env:)?([A-Za-z_]\w*)(?:(:?)([-?])([^{}]*))?\}/g;

export interface Expanded {
  /** A variable without a value stays in the text as it was written. */
  readonly text: string;
  /** The first variable without a value. */
  readonly unset?: string | undefined;
}

/** `$${NAME}` stands for the text `${NAME}`. */
export function expand(given: string): Expanded {
  if (!given.includes('${')) return { text: given };
  let unset: string | undefined;
  const text = given.replace(
    VARIABLE,
    (whole, dollar: string, name: string, colon?: string, operator?: string, fallback?: string) => {
      if (dollar !== '') return whole.slice(1);
      // The value of a Kubernetes Secret often ends with a line break.
      const value = Object.hasOwn(process.env, name) ? process.env[name]?.trim() : undefined;
      if (value !== undefined && (value !== '' || colon !== ':')) return value;
      if (operator === '-') return fallback ?? '';
      unset ??= name;
      return whole;
    },
  );
  return { text, unset };
}

/** The name of the variable, if the text is nothing but `${NAME}` or `$NAME`. */
export function variableIn(text: string): string | undefined {
  const [, braced, plain] = /^\$(?:\{(?:env:)?(\w+)\}|(\w+))$/.exec(text) ?? [];
  return braced ?? plain;
}
