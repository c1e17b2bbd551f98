/** Builds the JSON form of stored progress, so that one description both writes and checks it. */
import { entryKey, parseSourcePosition, type SegmentPlace, type SourcePosition } from '../../core/entry/index.js';
import { checkInteger, IsthmusError, isRecord, show } from '../../core/errors.js';

export interface Form<T> {
  format(value: T): unknown;
  /** Throws an `IsthmusError` if the value has another form. */
  parse(json: unknown): T;
}

function refuse(json: unknown, expected: string): never {
  throw new IsthmusError('invalidState', `the stored progress has ${show(json)}: must be ${expected}`);
}

export const integer: Form<number> = {
  format: (value) => value,
  parse: (json) => checkInteger('a number of the stored progress', json, 0, undefined, 'invalidState'),
};

export const text: Form<string> = {
  format: (value) => value,
  parse: (json) => (typeof json === 'string' ? json : refuse(json, 'a text')),
};

export function oneOf<const T>(...values: readonly T[]): Form<T> {
  return {
    format: (value) => value,
    parse: (json) => values.find((value) => value === json) ?? refuse(json, values.join(' or ')),
  };
}

export const position: Form<SourcePosition> = {
  format: entryKey,
  parse: (json) => parseSourcePosition(text.parse(json)),
};

export const place: Form<SegmentPlace> = optional<SourcePosition | 'end'>({
  format: (value) => (value === 'end' ? value : position.format(value)),
  parse: (json) => (json === 'end' ? json : position.parse(json)),
});

export function optional<T>(form: Form<T>): Form<T | undefined> {
  return {
    format: (value) => (value === undefined ? null : form.format(value)),
    parse: (json) => (json === null ? undefined : form.parse(json)),
  };
}

export function list<T>(form: Form<T>): Form<readonly T[]> {
  return {
    format: (values) => values.map(form.format),
    parse: (json) => (Array.isArray(json) ? json.map(form.parse) : refuse(json, 'a list')),
  };
}

export function pair<A, B>(first: Form<A>, second: Form<B>): Form<readonly [A, B]> {
  return {
    format: ([a, b]) => [first.format(a), second.format(b)],
    parse: (json) => (Array.isArray(json) ? [first.parse(json[0]), second.parse(json[1])] : refuse(json, 'a pair')),
  };
}

export function map<K, V>(key: Form<K>, value: Form<V>): Form<ReadonlyMap<K, V>> {
  const rows = list(pair(key, value));
  return { format: (values) => rows.format([...values]), parse: (json) => new Map(rows.parse(json)) };
}

export function record<T>(forms: { readonly [Name in keyof Required<T>]: Form<T[Name]> }): Form<T> {
  const names = Object.keys(forms) as (keyof T & string)[];
  return {
    format: (value) => Object.fromEntries(names.map((name) => [name, forms[name].format(value[name])])),
    parse(json) {
      const members = isRecord(json) ? json : refuse(json, 'an object');
      const parsed = names.map((name) => [name, forms[name].parse(members[name])]);
      return Object.fromEntries(parsed.filter(([, value]) => value !== undefined)) as T;
    },
  };
}
