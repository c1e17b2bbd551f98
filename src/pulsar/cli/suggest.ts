/** Writes the commands that the program suggests, so that they can be pasted into a shell as they are. */
import { isCommand, optionsOf } from './commands-and-options.js';

/** A command without the name of the program, unquoted: `['resume', topic, 0, '--cluster', 'east']`. */
export type Words = readonly (string | number)[];

/** A star in a name stands for itself, unless `isPattern` is set. */
export type Suggest = (words: Words, isPattern?: boolean) => string;

/** Names that quotes do not protect: the program would read a pattern, or a terminal would not show them as they are. */
const NEEDS_ENCODING = /[*\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;

/** Returns a function that writes commands with this configuration file, or without `--config` if none is given. */
export function suggester(config?: string): Suggest {
  return ([command = '', ...words], isPattern = false) => {
    const { names, options } = sorted(String(command), words.map(String));
    const isEncoded = !isPattern && names.some((name) => NEEDS_ENCODING.test(name));
    const args = isEncoded ? names.map(encoded) : names;
    const flags = [...options, ...(isEncoded ? ['--encoded'] : []), ...(config ? withValue('--config', config) : [])];
    const rest = args.some((arg) => arg.startsWith('-')) ? [...flags, '--', ...args] : [...args, ...flags];
    return ['isthmus', String(command), ...rest].map(shellWord).join(' ');
  };
}

/** Quotes a word for a POSIX shell, unless it has only characters without a meaning there. */
export function shellWord(word: string): string {
  return /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/** Separates the arguments of a command from its options. */
function sorted(command: string, words: string[]): { readonly names: string[]; readonly options: string[] } {
  const known = isCommand(command) ? optionsOf(command) : undefined;
  const [names, options]: [string[], string[]] = [[], []];
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const option = word.startsWith('--') ? known?.get(word.slice(2)) : undefined;
    if (option === undefined) names.push(word);
    else options.push(...(option.type === 'string' ? withValue(word, words.shift() ?? '') : [word]));
  }
  return { names, options };
}

function withValue(flag: string, value: string): readonly string[] {
  return value.startsWith('-') ? [`${flag}=${value}`] : [flag, value];
}

function encoded(name: string): string {
  return name.replace(new RegExp(`%|${NEEDS_ENCODING.source}`, 'gu'), (one) =>
    one === '*' ? '%2A' : encodeURIComponent(one),
  );
}
