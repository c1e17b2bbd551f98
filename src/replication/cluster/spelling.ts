/** Refuses a field that nearly spells a known field. Other fields are allowed, because hosts spread their own objects into the options. */
import { IsthmusError, isRecord, show } from '../../modules/errors.js';
import { similar } from '../../modules/similar.js';

/** Says whether a value under a similar name was meant for this field. Short names have ordinary neighbours, such as `bucket` and `budget`. */
type IsMeant = (value: unknown) => boolean;

export type KnownFields<Owner> = Readonly<Record<keyof Owner, IsMeant>>;

/** A misspelled required field is refused as missing. So `end` beside `send` is a field of the host. */
export const REQUIRED: IsMeant = () => false;

/** A function such as `createTopic` belongs to the host. */
export const isData: IsMeant = (value) => typeof value !== 'function';

export function hasField(value: unknown, field: string): boolean {
  return isRecord(value) && field in value;
}

export function checkSpelling(label: string, owner: object, known: Readonly<Record<string, IsMeant>>): void {
  for (const field of Object.keys(owner)) {
    if (Object.hasOwn(known, field)) continue;
    const word = field.replaceAll(/[-_]/g, '');
    // The start of a name counts as similar, but `max` or `create` says too little.
    const candidates = Object.keys(known).filter((name) => 2 * word.length > name.length);
    const meant = similar(word, candidates).find((name) => known[name]?.(Reflect.get(owner, field)));
    if (meant === undefined) continue;
    const found = `${label} has the unknown field ${show(field)}, which nearly spells ${show(meant)}`;
    throw new IsthmusError('invalidArgument', `${found}: correct its name, or leave it out`);
  }
}
