/** Describes stored JSON. One description, a form, both writes a value and checks it when it is read. */
import {
  entryKey,
  formatSourcePosition,
  parseSourcePosition,
  type SourcePosition,
} from '../../../modules/entry/index.js';
import { checkInteger, checkVersion, IsthmusError, isRecord, show } from '../../../modules/errors.js';

export interface Form<T> {
  format(value: T): unknown;
  /** Throws `invalidPosition` for a malformed position, otherwise `invalidState`. `where` names the value in the error. */
  parse(json: unknown, where: string): T;
}

/** A form for each member. The compiler refuses a description that lacks a member of the type. */
export type Members<T> = { readonly [Name in keyof Required<T>]: Form<T[Name]> };

function refuse(where: string, json: unknown, expected: string): never {
  throw new IsthmusError('invalidState', `${where} is ${show(json)}: must be ${expected}`);
}

/** A value that is written as it is. */
export function plain<T>(parse: Form<T>['parse']): Form<T> {
  return { format: (value) => value, parse };
}

/** A value that is stored in the form of another one. */
export function converted<T, Stored>(
  form: Form<Stored>,
  toStored: (value: T) => Stored,
  fromStored: (stored: Stored) => T,
): Form<T> {
  return {
    format: (value) => form.format(toStored(value)),
    parse: (json, where) => fromStored(form.parse(json, where)),
  };
}

export function oneOf<const T>(...values: readonly T[]): Form<T> {
  return plain((json, where) => values.find((value) => value === json) ?? refuse(where, json, values.join(' or ')));
}

export const integer = plain((json, where) => checkInteger(where, json, 0, undefined, 'invalidState'));
export const flag = oneOf(true, false);
export const text = plain((json, where) => (typeof json === 'string' ? json : refuse(where, json, 'a text')));
export const object = plain((json, where) => (isRecord(json) ? json : refuse(where, json, 'an object')));
const array = plain<readonly unknown[]>((json, where) => (Array.isArray(json) ? json : refuse(where, json, 'a list')));

export const position: Form<SourcePosition> = converted(text, formatSourcePosition, parseSourcePosition);
/** The position of a whole entry. A part number is not stored. */
export const entry: Form<SourcePosition> = converted(text, entryKey, parseSourcePosition);

/** Adds one value to a form, which is stored as `stored`. */
export function or<T, const Extra>(form: Form<T>, extra: Extra, stored: unknown = extra): Form<T | Extra> {
  return {
    format: (value) => (value === extra ? stored : form.format(value as T)),
    parse: (json, where) => (json === stored ? extra : form.parse(json, where)),
  };
}

/** Undefined is stored by leaving the member out. */
export function optional<T>(form: Form<T>): Form<T | undefined> {
  return or(form, undefined);
}

/** Undefined is stored as null. */
export function nullable<T>(form: Form<T>): Form<T | undefined> {
  return or(form, undefined, null);
}

export function list<T>(form: Form<T>): Form<readonly T[]> {
  return {
    format: (values) => values.map((value) => form.format(value)),
    parse: (json, where) => array.parse(json, where).map((item, i) => form.parse(item, `${where}[${i}]`)),
  };
}

/** A list with one form for each place. */
export function tuple<T extends readonly unknown[]>(...forms: { [I in keyof T]: Form<T[I]> }): Form<Readonly<T>> {
  return {
    format: (values) => forms.map((form, i) => form.format(values[i])),
    parse(json, where) {
      const items = array.parse(json, where);
      return forms.map((form, i) => form.parse(items[i], `${where}[${i}]`)) as unknown as T;
    },
  };
}

/** A map that is stored as a list of pairs. */
export function map<K, V>(key: Form<K>, value: Form<V>): Form<ReadonlyMap<K, V>> {
  return converted<ReadonlyMap<K, V>, readonly (readonly [K, V])[]>(
    list(tuple(key, value)),
    (all) => [...all],
    (pairs) => new Map(pairs),
  );
}

/** A map that is stored as an object, whose names are segment ids. */
export function bySegment<T>(form: Form<T>): Form<ReadonlyMap<number, T>> {
  const idOf = (name: string, where: string) =>
    integer.parse(/^(0|[1-9]\d*)$/.test(name) ? Number(name) : name, `${where}: a segment id`);
  return {
    format: (all) => Object.fromEntries(Array.from(all, ([id, value]) => [id, form.format(value)])),
    parse(json, where) {
      const members = Object.entries(object.parse(json, where));
      return new Map(members.map(([name, value]) => [idOf(name, where), form.parse(value, `${where}[${name}]`)]));
    },
  };
}

/** Ignores unknown members, because a later version may have added them. Leaves out undefined members. */
export function record<T>(members: Members<T>): Form<T> {
  const names = Object.keys(members) as (keyof T & string)[];
  const build = (memberOf: (name: keyof T & string) => unknown) => {
    const built: Record<string, unknown> = {};
    for (const name of names) {
      const value = memberOf(name);
      if (value !== undefined) built[name] = value;
    }
    return built;
  };
  return {
    format: (value) => build((name) => members[name].format(value[name])),
    parse(json, where) {
      const given = object.parse(json, where);
      return build((name) => members[name].parse(given[name], `${where}: ${name}`)) as T;
    },
  };
}

/** A whole stored record, with the version of its format. */
export interface Versioned<T> {
  format(value: T): object;
  /** Throws as `Form.parse` does, and also for a later version. */
  parse(json: unknown): T;
}

/** `what` names the record in errors. `form` must write an object. */
export function versioned<T>(what: string, version: number, form: Form<T>): Versioned<T> {
  return {
    format: (value) => ({ version, ...(form.format(value) as object) }),
    parse(json) {
      checkVersion(what, object.parse(json, what).version, version);
      return form.parse(json, what);
    },
  };
}
