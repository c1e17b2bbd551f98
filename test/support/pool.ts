/** Makes the calls of a suite's setup take random times, as behind a pool of connections. Overlapping calls then change their order. */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { seededRandom } from 'isthmus/testing';

const namesIn = (text: string): ReadonlySet<PropertyKey> => new Set(text.split(/\s+/));

/** The fields that hold a port, and the functions that return a port. */
const PORTS =
  namesIn(`admin another audited channel clock cluster compared copies cursors destination host layoutHost lock log
  lookUps open openTopic otherRemote ports producer remote reopen segments sibling source storage store topic translator`);

/** The functions that must return at once. */
const SYNCHRONOUS = namesIn(`audited channel cursors hashOf idOf intercept interceptCommit layoutHost now openTopic
  positionOf recordOf remote segmentHash send source subscriptions watch`);

export class Pool {
  /** How many calls were delayed. */
  calls = 0;
  private readonly random: () => number;

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  /** Delays each call of a setup and of its ports, before it takes effect and before it returns. */
  around<Value>(value: Value): Value {
    if (typeof value !== 'object' || value === null || Symbol.iterator in value) return value;
    return new Proxy(value, { get: (target, name) => this.memberOf(target, name) });
  }

  private memberOf(target: object, name: PropertyKey): unknown {
    const member: unknown = Reflect.get(target, name);
    const wrapped = (value: unknown): unknown => (PORTS.has(name) ? this.around(value) : value);
    if (typeof member !== 'function') return wrapped(member);
    if (SYNCHRONOUS.has(name)) return (...args: unknown[]) => wrapped(member.apply(target, args));
    return (...args: unknown[]) => {
      const result = this.call(() => member.apply(target, args)).then(wrapped);
      // Only the caller knows whether the function returns a promise or a stream, so this serves as both.
      return Object.assign(result, { [Symbol.asyncIterator]: () => this.stream(result) });
    };
  }

  private async call(work: () => unknown): Promise<unknown> {
    this.calls++;
    await this.delay();
    try {
      return await work();
    } finally {
      await this.delay();
    }
  }

  private async *stream(values: Promise<unknown>): AsyncGenerator<unknown> {
    for await (const value of (await values) as AsyncIterable<unknown>) {
      await this.delay();
      yield value;
    }
  }

  /** Most delays take up to three turns of the event loop. One in twenty takes up to 5 ms, and one in a thousand up to 150 ms. */
  private async delay(): Promise<void> {
    const chance = this.random();
    if (chance < 0.05) await sleep(this.random() * (chance < 0.001 ? 150 : 5));
    for (let turns = Math.floor(4 * this.random()); turns > 0; turns--) await nextTurn();
  }
}
