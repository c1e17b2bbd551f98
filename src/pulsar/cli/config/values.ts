/** The building blocks of the schema. They accept values as people and templates write them, and word the errors. */
import { z } from 'zod';
import { similar } from '../../../platform/index.js';
import { isGroup, Numeral } from './document.js';
import { type Path, shortened } from './faults.js';
import { expand } from './variables.js';

/** A text is not of its kind. `cause` says why, where the rule alone does not show it. */
export class Unfit {
  constructor(readonly cause?: string) {}
}

/** A kind of value, such as a URL or a size. */
export interface Kind<T> {
  /** Completes the sentence "the value is not ...". */
  readonly rule: string;
  /** The JSON Schema of the forms that an editor should offer. */
  readonly json?: object;
  /** Gets the text of a scalar, with its variables replaced. */
  read(text: string): T | Unfit;
  /** Divides one text into the elements of a list. Default: at commas. */
  split?(text: string): readonly string[];
  /** Set for names, in which any text is valid. Their spaces stay, and so does a variable without a value. */
  onUnset?(variable: string): void;
}

export type Context = z.core.$RefinementCtx;

/** The value that precedes the message of an issue. It is left out of errors in the settings for secrets. */
export interface Found {
  readonly found: string;
}

export function refuse(context: Context, message: string, path: Path = [], params?: Found): never {
  context.issues.push({ code: 'custom', input: undefined, message, path: [...path], params });
  return z.NEVER;
}

function refuseValue(context: Context, given: unknown, rule: string, path: Path = []): never {
  if (given === undefined) return refuse(context, `is missing; it must be ${rule}`, path);
  return refuse(context, `is not ${rule}`, path, { found: shown(given) });
}

function shown(given: unknown): string {
  if (Array.isArray(given)) return given.length === 0 ? 'an empty list' : 'a list';
  if (isGroup(given)) return 'a group of settings';
  if (given instanceof Numeral) return shortened(given.source);
  if (typeof given !== 'string') return given === null ? 'an empty value' : String(given);
  return given.includes('-----BEGIN') ? 'the value' : JSON.stringify(shortened(given));
}

/** A number in the form that may have separators of thousands keeps its spelling, so that it can be refused. */
function textOf(given: unknown, kind: Kind<unknown>): string | undefined {
  if (!(given instanceof Numeral)) return typeof given === 'object' || given === undefined ? undefined : String(given);
  return kind.json === undefined || /^\d{1,3}\.\d{3}$/.test(given.source) ? given.source : String(given.value);
}

/** Reads a scalar. An error shows it as it was written, because the value of a variable may be a secret. */
function readScalar<T>(
  kind: Kind<T>,
  given: unknown,
  context: Context,
  path: Path,
  split: (text: string) => readonly string[] = (text) => [kind.onUnset === undefined ? text.trim() : text],
): readonly T[] {
  const written = typeof given === 'boolean' && kind.json === undefined ? undefined : textOf(given, kind);
  const { text, unset } = expand(written ?? '');
  const values = written === undefined ? [new Unfit()] : split(text).map((piece) => kind.read(piece));
  const unfit = values.find((value) => value instanceof Unfit);
  if (unset !== undefined && unfit === undefined && kind.onUnset !== undefined) kind.onUnset(unset);
  else if (unset !== undefined) refuse(context, `the environment variable ${unset} is not set`, path);
  else if (unfit !== undefined) {
    const cause = unfit.cause ?? (/\$\(?[A-Z_]/.test(text) ? `a variable is written as \${NAME}` : undefined);
    refuseValue(context, given, cause === undefined ? kind.rule : `${kind.rule}: ${cause}`, path);
  }
  return values.filter((value): value is T => !(value instanceof Unfit));
}

const TEXT = { type: ['string', 'number'] };

export function one<T>(kind: Kind<T>) {
  return z
    .unknown()
    .transform((given, context): T => readScalar(kind, given, context, [])[0] ?? z.NEVER)
    .meta({ ...(kind.json ?? TEXT) });
}

function atCommas(text: string): readonly string[] {
  if (!text.includes(',')) return [text];
  return text.split(',').flatMap((piece) => piece.trim() || []);
}

/** A list, or one text with several elements. In a list of names, each element is one name. */
export function several<T>(kind: Kind<T>, { mayBeEmpty = false } = {}) {
  const isName = kind.onUnset !== undefined;
  const split = (text: string) => {
    const pieces = (kind.split ?? atCommas)(isName ? text : text.trim());
    return pieces.length === 0 ? [''] : pieces;
  };
  return z
    .unknown()
    .transform((given, context): readonly T[] => {
      if (!Array.isArray(given)) return readScalar(kind, given, context, [], split);
      if (given.length === 0 && !mayBeEmpty) return refuseValue(context, given, 'a list with at least one element');
      return given.flatMap((item, i) => readScalar(kind, item, context, [i], isName ? undefined : split));
    })
    .meta({ anyOf: [{ type: 'array', items: TEXT }, TEXT] });
}

export function text(form: RegExp, rule: string): Kind<string> {
  return { rule, read: (given) => (form.test(given) ? given : new Unfit()) };
}

/** The JSON Schema of a text with a variable. */
const VARIABLE = { type: 'string', pattern: '\\$\\{' };

export function choice<const T extends string>(...choices: readonly T[]): Kind<T> {
  return {
    rule: `one of ${choices.join(', ')}`,
    json: { anyOf: [{ enum: choices }, VARIABLE] },
    read: (given) => choices.find((known) => known.toLowerCase() === given.toLowerCase()) ?? new Unfit(),
  };
}

/** Helm and Ansible read YAML 1.1, which has more words for true and false. */
const FLAG_WORDS = ['true', 'false', 'yes', 'no', 'on', 'off'];

export const FLAG: Kind<boolean> = {
  rule: 'true or false',
  json: { anyOf: [{ type: 'boolean' }, { enum: FLAG_WORDS }, VARIABLE] },
  read: (given) => /^(true|yes|on|1)$/i.test(given) || (/^(false|no|off|0)$/i.test(given) ? false : new Unfit()),
};

export function flagOr<const T extends string>(third: T): Kind<boolean | T> {
  return {
    rule: `true, false or ${third}`,
    json: { anyOf: [{ type: 'boolean' }, { enum: [...FLAG_WORDS, third] }, VARIABLE] },
    read: (given) => (given.toLowerCase() === third ? third : FLAG.read(given)),
  };
}

/** One word in place of a group or a list, such as `policy`. For any other value, a union reports the errors of its next option. */
export function word<const T>(matches: (given: string) => boolean, value: T, json: object) {
  const isWord = (given: unknown) => typeof given !== 'object' && matches(expand(String(given)).text.trim());
  return z
    .unknown()
    .refine(isWord, OTHER_FORM)
    .transform((): T => value)
    .meta({ ...json });
}

/** The message of an option of a union that does not apply to the value. */
export const OTHER_FORM = 'has another form';

/** True for an empty value, which a template writes for a value that it was not given. */
function isBlank(given: unknown): boolean {
  return given === null || (typeof given === 'string' && expand(given).text === '');
}

export interface GroupOptions {
  /** Settings for which an empty value is not the same as none. */
  readonly blank?: readonly string[];
  /** Keys that are no settings and no errors. */
  readonly ignored?: RegExp;
  /** For keys that users expect here, what to write instead. */
  readonly instead?: Readonly<Record<string, string>>;
}

/** A group of settings. A missing or empty group has none, and a setting with an empty value counts as not given. */
export function group<Shape extends z.ZodRawShape>(shape: Shape, { blank, ignored, instead = {} }: GroupOptions = {}) {
  const names = Object.keys(shape);
  const settingsIn = (given: unknown, context: Context) => {
    const settings: Record<string, unknown> = {};
    if (given === undefined || given === null) return settings;
    if (!isGroup(given)) return refuseValue(context, given, 'a group of settings');
    for (const [key, value] of Object.entries(given)) {
      if (Object.hasOwn(shape, key)) {
        if (blank?.includes(key) || !isBlank(value)) settings[key] = value;
      } else if (!ignored?.test(key)) {
        const meant = Object.hasOwn(instead, key) ? instead[key] : similar(key, names)[0];
        const message = `there is no such setting${meant === undefined ? '' : `; did you mean ${meant}?`}`;
        // After an issue with this code, zod still checks the known settings.
        context.issues.push({ code: 'unrecognized_keys', input: given, keys: [key], path: [key], message });
      }
    }
    return settings;
  };
  const json = { type: ['object', 'null'], ...(ignored && { patternProperties: { [ignored.source]: {} } }) };
  return z.preprocess(settingsIn, z.strictObject(shape)).meta(json);
}

/** A group whose keys are names that the operator has chosen. The keys stay as they are written. */
export function table<Value extends z.ZodType>(
  key: Kind<string>,
  value: Value,
  least: number,
  tooFew: string,
  most = Number.POSITIVE_INFINITY,
) {
  const name = z.string().superRefine((given, context) => void readScalar(key, given, context, []));
  const counted = (given: unknown, context: Context) => {
    const entries = given ?? {};
    if (!isGroup(entries)) return refuseValue(context, given, 'a group of settings');
    const { length } = Object.keys(entries);
    if (length > most) return refuse(context, `${length} entries are more than the limit of ${most}`);
    return length < least ? refuse(context, tooFew) : entries;
  };
  return z.preprocess(counted, z.record(name, value));
}

/** The description of a setting for the manual and for editors. */
export interface Help {
  /** One or two sentences of Markdown, without the last full stop. */
  readonly about: string;
  /** The default in words, if the schema has none. */
  readonly absent?: string;
  /** A value in YAML, which editors offer. */
  readonly example?: string;
  /** Set on a group that has a table of its own in the manual. */
  readonly table?: string;
  /** True for a group whose settings are listed one by one below it. */
  readonly isSpread?: boolean;
}

export function required<Schema extends z.ZodType>(schema: Schema, help: Help): Schema {
  return schema.meta({ ...schema.meta(), help });
}

export function optional<Schema extends z.ZodType>(schema: Schema, help: Help): z.ZodExactOptional<Schema> {
  return z.exactOptional(schema).meta({ help: { absent: 'none', ...help } });
}

/** `value` is written as in the file. */
export function withDefault<Schema extends z.ZodType>(schema: Schema, value: z.input<Schema>, help: Help) {
  return z.prefault(schema, value as z.core.util.NoUndefined<z.input<Schema>>).meta({ help });
}
