/** Records which kinds of call a port gets: each method, each member of its arguments, and each answer that needs a situation. */
import { formatSourcePosition, type SourcePosition } from '../../src/modules/entry/index.js';

/** A port gives these answers only in a situation that a suite must bring about. Other answers are failures, or the usual case. */
const ANSWERS = ['sealed', 'pruned', 'fenced', 'duplicate', 'gap', 'partial', 'tooLarge', 'conflict'];
/** Members that are ports themselves. */
const PARTS = ['pin', 'producer', 'lookUps', 'pauses', 'watch'];
/** Methods that return another port, with its name. */
const FACTORIES: Readonly<Record<string, string>> = {
  'SubscriptionCluster.failoversFrom': 'FailoverStore',
  'SubscriptionCluster.lock': 'LockedSubscription',
  'SubscriptionCluster.read': 'SegmentReader',
  'SupervisedCluster.lead': 'ClusterLease',
  'SupervisedCluster.openTopic': 'SupervisedTopic',
  'SupervisedCluster.watchIdle': 'WatchedTopic',
  'SupervisedTopic.connect': 'DirectionConnection',
};
/** In these calls, a position is one of the port's own. Elsewhere, the port only stores it. */
const OWN_POSITIONS = /^(EntrySource|AuditedTopic)\.|\.(pin\.\w+|readBack|holds)$/;
/** These calls return the last entry of each ledger, by partition. */
const LISTS_LEDGERS = /^MovePositions\.(cursors|ledgers)$/;

type Members = Readonly<Record<string, unknown>>;

const isObject = (value: unknown): value is Members => typeof value === 'object' && value !== null;
const isPlain = (value: unknown): value is Members =>
  isObject(value) && Object.getPrototypeOf(value) === Object.prototype;
const isPosition = (value: unknown): value is SourcePosition => isObject(value) && typeof value.ledgerId === 'bigint';
const ledgersIn = (partition: unknown) => (isPlain(partition) ? partition.ledgers : partition);
/** Layouts, segments, the states of peers and the buffers of entries are passed as a whole. */
const isWhole = (value: Members) => ['active', 'childIds', 'shape', 'head'].some((name) => name in value);
/** So are selections, settings and the attributes of a topic. They are optional arguments, so their presence counts. */
const isOptionalWhole = (value: Members) => ['policies', 'convergeLayouts'].some((name) => name in value);

export class CallKinds {
  readonly kinds = new Set<string>();
  /** The positions that the ports have returned. */
  private readonly returned = new Set<string>();

  /** The port behind each watching one. A port that gets another one as an argument must not count as its caller. */
  private readonly ports = new WeakMap<object, object>();

  /** Call this before a new topic is used. */
  forgetPositions(): void {
    this.returned.clear();
  }

  /** Returns the port with the same behaviour and timing. */
  watch<Port extends object>(name: string, port: Port): Port {
    const get = (_: object, member: string | symbol) => {
      const value: unknown = Reflect.get(port, member);
      if (typeof member !== 'string') return value;
      if (PARTS.includes(member) && isObject(value)) return this.watch(`${name}.${member}`, value);
      if (typeof value !== 'function') return value;
      return (...args: unknown[]) => this.call(`${name}.${member}`, args, (given) => Reflect.apply(value, port, given));
    };
    const watching = new Proxy<Port>({} as Port, { get, has: (_, member) => member in port });
    this.ports.set(watching, port);
    return watching;
  }

  private call(method: string, given: readonly unknown[], call: (args: readonly unknown[]) => unknown): unknown {
    this.kinds.add(method);
    const args = given.map((arg) => (isObject(arg) && this.ports.get(arg)) || arg);
    // A store of progress keeps it as JSON, without looking into it.
    if (method === 'AuditStore.save')
      this.kinds.add(`${method} of ${given[0] === undefined ? 'a removal' : 'a value'}`);
    else for (const [i, arg] of given.entries()) this.noteArgument(method, `argument ${i + 1}`, arg);
    const listened =
      (listener: (...values: unknown[]) => unknown) =>
      (...values: unknown[]) => {
        this.noteAnswer(method, values[0]);
        return listener(...values);
      };
    const result = call(args.map((arg) => (typeof arg === 'function' ? listened(arg as () => unknown) : arg)));
    const made = FACTORIES[method];
    if (made !== undefined) {
      const watched = (port: unknown) => (isObject(port) ? this.watch(made, port) : port);
      return result instanceof Promise ? result.then(watched) : watched(result);
    }
    if (result instanceof Promise) {
      const noted = (answer: unknown) => {
        this.noteAnswer(method, answer);
        if (isObject(answer) && isObject(answer.producer))
          Object.assign(answer, { producer: this.watch('RemoteProducer', answer.producer) });
      };
      result.then(noted, () => undefined);
    }
    return isObject(result) && Symbol.asyncIterator in result && method.match(/read/)
      ? this.pages(method, result as AsyncIterable<unknown>)
      : result;
  }

  private async *pages(method: string, pages: AsyncIterable<unknown>): AsyncGenerator<unknown> {
    for await (const page of pages) {
      this.noteAnswer(method, page);
      yield page;
    }
  }

  private noteArgument(method: string, path: string, value: unknown): void {
    const note = (what = '') => void this.kinds.add(`${method} with ${path}${what}`);
    if (isPosition(value)) {
      const isForeign = OWN_POSITIONS.test(method) && !this.returned.has(formatSourcePosition(value));
      note(isForeign ? ' at a position that the port has not returned' : '');
    } else if (value instanceof Map) {
      if (value.size > 1) note(' of several');
      for (const one of value.values())
        one === undefined ? note(' of a removal') : this.noteArgument(method, path, one);
    } else if (Array.isArray(value)) for (const one of value) this.noteArgument(method, path, one);
    else if (isPlain(value) && isOptionalWhole(value)) note();
    else if (isPlain(value) && !isWhole(value)) {
      for (const [name, one] of Object.entries(value)) {
        if (one === undefined || /^\d+$/.test(name)) continue;
        const inner = path.startsWith('argument') ? name : `${path}.${name}`;
        this.kinds.add(`${method} with ${inner}${name === 'type' ? ` ${one}` : ''}`);
        // A store of failover records keeps the evidence as JSON, without looking into it.
        if (`${method} ${inner}` !== 'FailoverStore.write evidence') this.noteArgument(method, inner, one);
      }
    } else if (value === 'end') note(' at the end');
  }

  private noteAnswer(method: string, answer: unknown): void {
    this.notePositions(
      LISTS_LEDGERS.test(method) && answer instanceof Map ? [...answer.values()].map(ledgersIn) : answer,
    );
    if (!isPlain(answer)) return;
    if (ANSWERS.includes(String(answer.type))) this.kinds.add(`${method} that is answered ${answer.type}`);
    if (answer.ended === true) this.kinds.add(`${method} that reaches the end`);
    if (answer.gap !== undefined) this.kinds.add(`${method} that finds a gap`);
  }

  private notePositions(value: unknown): void {
    if (isPosition(value)) this.returned.add(formatSourcePosition(value));
    else if (Array.isArray(value) || isPlain(value)) for (const one of Object.values(value)) this.notePositions(one);
  }
}
