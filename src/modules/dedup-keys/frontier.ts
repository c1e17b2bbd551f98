/**
 * Each cluster stores the messages of one origin and key in the same order. So one value says what a cluster or a consumer has: the last
 * position at each origin, for each range of keys.
 */
import { checkPosition, copyPosition, isAfter, later, type SourcePosition } from '../entry/index.js';
import { checkInteger, checkList, checkObject, messageOf, refuseArgument } from '../errors.js';
import { FULL_RANGE, type HashRange, parseRange, RING_END } from '../ring/index.js';
import { formatShortPosition, formatSteps, parseShortPosition, parseSteps } from './step-text.js';
import { joinSteps, reaches, type Step, stepsIn } from './steps.js';

/** Where a batch stands in the cluster whose producer has written it. In a frontier, it also stands for all earlier batches of these keys. */
export interface OriginPlace {
  /** The name of that cluster. */
  readonly origin: string;
  /** The life of its store: 1..64 letters, digits, "_" or "-". In a frontier, a place without a life counts for all lives. */
  readonly life?: string | undefined;
  /** The segment hashes that the batch can have. A message without a key counts at the start of the range. */
  readonly range: HashRange;
  /** With `part`, the place ends with the messages of that bucket hash. */
  readonly position: SourcePosition;
}

/** The hashes of a message, as for `planParts`. */
export interface PlacedMessage {
  readonly segmentHash: number | undefined;
  readonly bucketHash: number;
}

/** The life that has advanced last is the last element. */
type Lives = ReadonlyMap<string, readonly Step[]>;

const ALL_LIVES = '';
const LIFE = /^[\w-]{1,64}$/;
/** `compact` changes nothing in so many of the last lives, and keeps `named` lives apart. */
const KEPT_LIVES = { exact: 4, named: 16 };
/** Ledger ids are milliseconds. */
const DAY = 86_400_000n;

/**
 * The messages that a cluster or a consumer has: for each origin, life and range of keys, the last position. It never changes. The positions of
 * a key must rise within a life, also from a segment to its children. The functions throw `invalidArgument` or `invalidPosition` for a malformed value.
 *
 * @example
 * ```ts
 * const place = { origin: 'east', range: { start: 0, end: 0xffff }, position: { ledgerId: 7n, entryId: 3n } };
 * const seen = Frontier.of([place]);
 * seen.includes({ ...place, position: { ledgerId: 7n, entryId: 2n } }); // true
 * Frontier.parse(seen.toString()).includes({ ...place, origin: 'west' }); // false
 * ```
 */
export class Frontier {
  readonly #origins: ReadonlyMap<string, Lives>;

  private constructor(origins: ReadonlyMap<string, Lives>) {
    this.#origins = origins;
  }

  /** The smallest frontier that includes these places. */
  static of(places: readonly OriginPlace[] = []): Frontier {
    checkList('places', places);
    return places.reduce((frontier, place) => frontier.with(place), new Frontier(new Map()));
  }

  /** Reads the result of `toString`. */
  static parse(text: string): Frontier {
    if (typeof text !== 'string') refuseArgument('the frontier', text, 'a text');
    let frontier = Frontier.of();
    for (const line of text === '' ? [] : text.split(';')) {
      const [origin = '', life = '', base = '', ...steps] = line.split(',');
      if (base.includes('.')) refuseArgument('the ledger id of a line', base, 'one number');
      const { ledgerId } = parseShortPosition(`${base}.0`);
      const parsed = parseSteps(steps, FULL_RANGE, ledgerId);
      if (parsed.length === 0) refuseArgument('a line of the frontier', line, 'origin,life,ledger and its steps');
      frontier = frontier.#withSteps(parseOrigin(origin), checkedLife(life || undefined), parsed);
    }
    return frontier;
  }

  /** The smallest frontier that includes this frontier and the place. */
  with(place: OriginPlace): Frontier {
    const { origin, life, range, position } = checkedPlace(place);
    return this.#withSteps(origin, life, [{ range, position }]);
  }

  /** The smallest frontier that includes both. */
  join(other: Frontier): Frontier {
    if (!(other instanceof Frontier)) refuseArgument('the other frontier', other, 'a Frontier');
    let joined: Frontier = this;
    for (const [origin, lives] of other.#origins) {
      for (const [life, steps] of lives) joined = joined.#withSteps(origin, life, steps);
    }
    return joined;
  }

  /** True if no message at this place can be new. */
  includes(place: OriginPlace): boolean {
    const checked = checkedPlace(place);
    return reaches(this.#stepsFor(checked), checked);
  }

  /** True if each message at this place is new, so that its batch need not be opened. */
  precedes(place: OriginPlace): boolean {
    const checked = checkedPlace(place);
    const first = { ...checked.position, part: 0 };
    return this.#stepsFor(checked).every(({ position }) => isAfter(first, position));
  }

  /** The messages of the batch at this place that are beyond the frontier, in their order. */
  unseen<Message extends PlacedMessage>(place: OriginPlace, messages: readonly Message[]): Message[] {
    const checked = checkedPlace(place);
    checkList('messages', messages);
    const steps = this.#stepsFor(checked);
    return messages.filter((message) => {
      checkObject('a message', message);
      const segmentHash = checkInteger('segmentHash', message.segmentHash ?? checked.range.start, 0, RING_END);
      const position = { ...checked.position, part: checkInteger('bucketHash', message.bucketHash, 0, RING_END) };
      return !reaches(steps, { range: { start: segmentHash, end: segmentHash }, position });
    });
  }

  /** The fewest places for each origin and life from which `of` makes this frontier. */
  places(): OriginPlace[] {
    return [...this.#origins].flatMap(([origin, lives]) =>
      [...lives].flatMap(([life, steps]) =>
        steps.map(({ range, position }) => {
          return { origin, ...(life !== ALL_LIVES && { life }), range: { ...range }, position: copyPosition(position) };
        }),
      ),
    );
  }

  /**
   * Limits the size of a frontier that lives for years. The result includes more: a life that has ended a day before the last life, or
   * 16 lives before it, counts for all lives. An earlier life than the last four reaches its own end wherever a later life has passed that end.
   */
  compact(): Frontier {
    return new Frontier(new Map(Array.from(this.#origins, ([origin, lives]) => [origin, compacted(lives)])));
  }

  /** ASCII without spaces, and empty for the empty frontier. `test/vectors/frontiers.md` describes the form. */
  toString(): string {
    const lines = [...this.#origins].flatMap(([origin, lives]) =>
      Array.from(lives, ([life, steps]) => {
        const { ledgerId } = endOf(steps);
        const [base] = formatShortPosition({ ledgerId, entryId: 0n }).split('.');
        return [encodeURIComponent(origin), life, base, ...formatSteps(steps, FULL_RANGE, ledgerId)].join(',');
      }),
    );
    return lines.join(';');
  }

  /** The last positions of an origin for these keys, in any life. @internal */
  lastSteps(origin: string, keys: HashRange): readonly Step[] {
    const lives = [...(this.#origins.get(origin)?.values() ?? [])];
    return lives.map((steps) => stepsIn(steps, keys)).reduce(joinSteps, []);
  }

  /** The last positions that count for the origin, the life and the keys of a place. @internal */
  stepsAt(place: OriginPlace): readonly Step[] {
    return this.#stepsFor(checkedPlace(place));
  }

  /** True if the frontier has come as far as this place, in any life. @internal */
  hasPassed(place: OriginPlace): boolean {
    return reaches(this.lastSteps(place.origin, place.range), place);
  }

  #stepsFor({ origin, life, range }: CheckedPlace): readonly Step[] {
    const lives = this.#origins.get(origin);
    return joinSteps(stepsIn(lives?.get(life) ?? [], range), stepsIn(lives?.get(ALL_LIVES) ?? [], range));
  }

  #withSteps(origin: string, life: string, steps: readonly Step[]): Frontier {
    const lives = new Map(this.#origins.get(origin));
    const before = lives.get(life) ?? [];
    if (steps.every((step) => reaches(before, step))) return this;
    lives.delete(life);
    lives.set(life, joinSteps(before, steps));
    return new Frontier(new Map(this.#origins).set(origin, lives));
  }
}

function compacted(lives: Lives): Lives {
  const newestFirst = [...lives].filter(([life]) => life !== ALL_LIVES).reverse();
  const [newest] = newestFirst;
  if (newest === undefined || lives.size === 1) return lives;
  const oldBefore = endOf(newest[1]).ledgerId - DAY;
  const kept: [string, readonly Step[]][] = [];
  let ofLaterLives: readonly Step[] = [];
  let forAll = lives.get(ALL_LIVES) ?? [];
  for (const [age, [life, steps]] of newestFirst.entries()) {
    if (age >= KEPT_LIVES.named || endOf(steps).ledgerId < oldBefore) forAll = joinSteps(forAll, steps);
    else kept.unshift([life, age < KEPT_LIVES.exact ? steps : levelled(steps, ofLaterLives)]);
    ofLaterLives = joinSteps(ofLaterLives, steps);
  }
  return new Map(forAll.length === 0 ? kept : [[ALL_LIVES, levelled(forAll, ofLaterLives)], ...kept]);
}

/** Wherever later lives have passed the end of these steps, nothing before that end is still to come. Equal steps then merge. */
function levelled(steps: readonly Step[], ofLaterLives: readonly Step[]): readonly Step[] {
  const position = endOf(steps);
  const passed = ofLaterLives.filter((step) => isAfter(step.position, position));
  return passed.reduce((raised, { range }) => joinSteps(raised, [{ range, position }]), steps);
}

/** The list is not empty. */
function endOf(steps: readonly Step[]): SourcePosition {
  return steps.map(({ position }) => position).reduce(later);
}

interface CheckedPlace extends OriginPlace {
  readonly life: string;
}

function checkedPlace(place: OriginPlace): CheckedPlace {
  checkObject('the place', place);
  checkPosition(place.position);
  return {
    origin: checkedOrigin(place.origin),
    life: checkedLife(place.life),
    range: parseRange(place.range, 'the range of the place', 'invalidArgument'),
    position: copyPosition(place.position),
  };
}

function checkedOrigin(origin: string): string {
  const isName = typeof origin === 'string' && origin !== '' && origin.isWellFormed();
  return isName ? origin : refuseArgument('the origin', origin, 'the name of a cluster');
}

function checkedLife(life: string | undefined): string {
  if (life === undefined) return ALL_LIVES;
  const isLife = typeof life === 'string' && LIFE.test(life);
  return isLife ? life : refuseArgument('the life', life, 'a text of 1..64 letters, digits, "_" or "-"');
}

/** Reads the result of `encodeURIComponent`. */
export function parseOrigin(text: string): string {
  try {
    return checkedOrigin(decodeURIComponent(text));
  } catch (cause) {
    return refuseArgument('the origin', text, `a name in percent-encoding (${messageOf(cause)})`);
  }
}
