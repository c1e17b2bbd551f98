/** How a supervisor opens, runs and closes moves. */
import type {
  Finding,
  Move,
  MoveContext,
  MoveSettings,
  OpenedMove,
  SupervisedCluster,
  SupervisorOptions,
} from 'isthmus';
import { describe, expect, it, onTestFinished } from 'vitest';
import { supervise, TestCluster } from './stage.js';

const [OLD, NEW] = ['t/n/old', 't/n/new'];
const FORTH = { from: 'a', to: 'b' };
const MOVES = { [OLD]: { ...FORTH, as: NEW } };
const FAULT: Finding = { severity: 'fault', where: 'the source', what: 'it is compacted', remedy: 'accept that' };

type Moves = Readonly<Record<string, MoveSettings>>;

/** The adapter for the moves from cluster a. */
class Adapter {
  readonly a = new TestCluster('a');
  readonly b = new TestCluster('b');
  /** Each move that was opened or closed. */
  readonly calls: string[] = [];
  readonly contexts: MoveContext[] = [];
  /** The hash with which each move was opened whose replicator has connected. */
  readonly connected: (string | undefined)[] = [];
  faults: readonly Finding[] = [];
  listFailure: string | undefined;
  opening: Promise<void> | undefined;
  /** Further members of each move that is opened from now on. */
  more: Partial<OpenedMove> = {};

  readonly openMove = async ({ topic, to, as, hash }: Move, _: SupervisedCluster, context: MoveContext) => {
    await this.opening;
    if (this.faults.length > 0) return this.faults;
    this.calls.push(`open ${topic} ${to} ${as}`);
    this.contexts.push(context);
    const [source, destination] = [this.a.topic(topic), (to === 'a' ? this.a : this.b).topic(as)];
    const connect = async () => {
      this.connected.push(hash);
      return { source: source.source(to), cursors: source.cursors(to), remote: destination.remote('a') };
    };
    return {
      source: { layout: source.layout, connect },
      destination: { layout: destination.layout },
      cutover: {} as OpenedMove['cutover'],
      stage: undefined,
      close: async () => void this.calls.push(`close ${topic}`),
      ...this.more,
    };
  };

  readonly listTopics = async () => {
    if (this.listFailure !== undefined) throw new Error(this.listFailure);
    return [...this.a.topics.keys()];
  };

  start(moves: Moves, topics: SupervisorOptions['topics'] = {}, others = [this.b.ports()]) {
    const { openMove, listTopics } = this;
    const stage = supervise([this.a.ports({ openMove, listTopics }), ...others], { topics, moves });
    onTestFinished(() => stage.supervisor.stop());
    const names = () => stage.supervisor.status().topics.map(({ topic }) => topic);
    const codes = () => stage.supervisor.status().problems.map(({ code }) => code);
    return { ...stage, names, codes };
  }
}

describe('a move with a name', () => {
  it('the messages reach the destination, and the status shows the move', async () => {
    const adapter = new Adapter();
    const { supervisor, advance, codes } = adapter.start(MOVES);
    adapter.a.write(OLD);
    await advance();
    expect([adapter.calls, adapter.b.copies(NEW), codes()]).toEqual([[`open ${OLD} b ${NEW}`], 1, []]);
    const move = { ...FORTH, as: NEW, source: adapter.a.topic(OLD).layout, destination: adapter.b.topic(NEW).layout };
    expect(supervisor.status().topics).toMatchObject([{ topic: OLD, move, directions: [{ from: 'a' }] }]);
    expect(supervisor.replicators()).toMatchObject([{ cluster: 'a', topic: OLD }]);
    expect(supervisor.topic(OLD)?.cutover).toBeDefined();
    expect(adapter.contexts[0]?.isLeader()).toBe(true);
  });

  it('a supervisor with one cluster moves a topic within it', async () => {
    const adapter = new Adapter();
    const { advance } = adapter.start({ [OLD]: { from: 'a', to: 'a', as: NEW } }, {}, []);
    adapter.a.write(OLD);
    await advance();
    expect([adapter.a.copies(NEW), adapter.a.copies(OLD)]).toEqual([1, 0]);
  });

  it('a move is opened only when the cluster of its destination is ready', async () => {
    const adapter = new Adapter();
    const ready = Promise.withResolvers<readonly Finding[]>();
    const { advance, names } = adapter.start(MOVES, {}, [adapter.b.ports({ prepare: () => ready.promise })]);
    await advance();
    expect([adapter.calls, names()]).toEqual([[], [OLD]]);
    ready.resolve([]);
    await advance();
    expect(adapter.calls).toHaveLength(1);
  });

  it('a refusal is a problem with the words of the adapter, and the move begins when its cause is gone', async () => {
    const adapter = new Adapter();
    adapter.faults = [FAULT];
    const { supervisor, advance, obstacles, codes } = adapter.start(MOVES);
    adapter.a.write(OLD);
    await advance(60_000);
    expect([obstacles(), codes()]).toEqual([['the source: it is compacted'], ['moveRefused']]);
    expect(supervisor.topic(OLD)?.cutover).toBeUndefined();
    adapter.faults = [];
    await advance(60_000);
    expect([obstacles(), codes(), adapter.b.copies(NEW)]).toEqual([[], [], 1]);
  });

  it('the stage, the notices and the conditions of the adapter are reported', async () => {
    const adapter = new Adapter();
    const condition = { code: 'fenceBroken', place: { topic: OLD, ...FORTH }, cause: 'a producer has sent' } as const;
    adapter.more = { stage: 'done', conditions: () => [condition] };
    const { supervisor, advance, codes, eventsOf } = adapter.start(MOVES);
    await advance();
    adapter.contexts[0]?.notify('created');
    await advance();
    expect([supervisor.status().topics[0]?.move?.stage, codes()]).toEqual(['done', ['fenceBroken']]);
    expect(eventsOf('notice')).toMatchObject([{ place: condition.place, message: 'created' }]);
  });

  it('onChanged closes the move and opens it again, and has no effect once that move is closed', async () => {
    const adapter = new Adapter();
    const { advance } = adapter.start(MOVES);
    adapter.a.write(OLD);
    for (let i = 0; i < 2; i++) {
      await advance();
      adapter.contexts[0]?.onChanged();
    }
    adapter.a.write(OLD);
    await advance();
    expect(adapter.calls).toEqual([`open ${OLD} b ${NEW}`, `close ${OLD}`, `open ${OLD} b ${NEW}`]);
    expect(adapter.b.copies(NEW)).toBe(2);
  });

  it('stop closes the move after its replicator has stopped', async () => {
    const adapter = new Adapter();
    const states: unknown[] = [];
    adapter.more = { close: async () => void states.push(running?.replicator.status().state) };
    const { supervisor, advance } = adapter.start(MOVES);
    await advance();
    const [running] = supervisor.replicators();
    await supervisor.stop();
    expect(states).toEqual(['stopped']);
  });
});

describe('a change of the moves', () => {
  it.each<[string, Partial<MoveSettings>, readonly string[]]>([
    ['nothing', {}, []],
    ['the rate', { rate: { messagesPerSecond: 5 } }, []],
    ['what is accepted', { accept: ['retention', 'messageIds:app'] }, []],
    ['accepting a grown source', { accept: ['grown'] }, [`close ${OLD}`, `open ${OLD} b ${NEW}`]],
    ['the hash', { hash: 'go' }, [`close ${OLD}`, `open ${OLD} b ${NEW}`]],
    ['the name of the destination', { as: 't/n/x' }, [`close ${OLD}`, `open ${OLD} b t/n/x`]],
    ['the cluster of the destination', { to: 'a' }, [`close ${OLD}`, `open ${OLD} a ${NEW}`]],
  ])('a move is opened again only if its copy changes: a change of %s', async (_, change, calls) => {
    const adapter = new Adapter();
    const { supervisor, advance } = adapter.start(MOVES);
    await advance();
    supervisor.change({ topics: {}, moves: { [OLD]: { ...MOVES[OLD], ...FORTH, ...change } } });
    await advance();
    expect([adapter.calls.slice(1), adapter.connected.length]).toEqual([calls, 1 + calls.length / 2]);
  });

  it('a removed move is closed and forgotten, and goes on if it is added again', async () => {
    const adapter = new Adapter();
    const { supervisor, advance, names, eventsOf } = adapter.start(MOVES);
    await advance();
    supervisor.change({ topics: {} });
    adapter.a.write(OLD);
    await advance();
    expect([names(), eventsOf('forgotten').length, adapter.calls.at(-1)]).toEqual([[], 1, `close ${OLD}`]);
    supervisor.change({ topics: {}, moves: MOVES });
    await advance();
    expect([names(), adapter.b.copies(NEW)]).toEqual([[OLD], 1]);
  });

  it('a move whose settings have changed while it was opened is closed without starting its replicator', async () => {
    const adapter = new Adapter();
    const opening = Promise.withResolvers<void>();
    adapter.opening = opening.promise;
    const { supervisor, advance, eventsOf } = adapter.start({ [OLD]: { ...FORTH, hash: 'java' } });
    await advance();
    supervisor.change({ topics: {}, moves: { [OLD]: { ...FORTH, hash: 'go' } } });
    opening.resolve();
    await advance();
    expect(adapter.calls).toEqual([`open ${OLD} b ${OLD}`, `close ${OLD}`, `open ${OLD} b ${OLD}`]);
    expect([adapter.connected, eventsOf('direction').map(({ change }) => change)]).toEqual([['go'], ['started']]);
  });

  it('a topic is not moved while it is replicated, and is moved when that ends', async () => {
    const adapter = new Adapter();
    const { supervisor, advance, obstacles, names } = adapter.start(MOVES);
    await advance();
    supervisor.change({ topics: { [OLD]: {} }, moves: MOVES });
    await advance();
    expect(obstacles()).toEqual([`topic ${OLD} from a to b: a topic cannot be replicated and moved at the same time`]);
    expect([adapter.calls.at(-1), names()]).toEqual([`close ${OLD}`, [OLD]]);
    supervisor.change({ topics: { [OLD]: { directions: [] } }, moves: MOVES });
    adapter.a.write(OLD);
    await advance();
    expect([obstacles(), adapter.b.copies(NEW)]).toEqual([[], 1]);
    expect(supervisor.status().topics).toMatchObject([{ move: { as: NEW } }]);
  });
});

describe('a move with a pattern', () => {
  it('topics are moved as they appear, without their destinations, and are forgotten when they are deleted', async () => {
    const adapter = new Adapter();
    adapter.a.create('t/n/x', 't/m/other');
    const { advance, names } = adapter.start({ 't/n/*': { from: 'a', to: 'a', as: 't/n/*-v2' } });
    await advance();
    adapter.a.write('t/n/y');
    await advance(31_000);
    expect([names(), adapter.a.copies('t/n/y-v2')]).toEqual([['t/n/x', 't/n/y'], 1]);
    adapter.a.delete('t/n/x');
    await advance(16_000);
    expect([names(), adapter.calls]).toEqual([
      ['t/n/y'],
      ['open t/n/x a t/n/x-v2', 'open t/n/y a t/n/y-v2', 'close t/n/x'],
    ]);
  });

  it('a named topic takes its retry topic along, and needs no right to list its namespace', async () => {
    const adapter = new Adapter();
    adapter.a.create(OLD, `${OLD}-app-RETRY`, 't/n/other');
    const { advance, obstacles } = adapter.start(MOVES);
    await advance();
    adapter.listFailure = 'no right';
    await advance(60_000);
    expect(adapter.calls.sort()).toEqual([`open ${OLD} b ${NEW}`, `open ${OLD}-app-RETRY b ${NEW}-app-RETRY`]);
    expect(obstacles()).toEqual([]);
  });

  it('a list that cannot be read is an obstacle, and the known moves go on', async () => {
    const adapter = new Adapter();
    adapter.a.create('t/n/x');
    const { supervisor, advance, obstacles, names } = adapter.start({ 't/n/*': FORTH });
    await advance();
    adapter.listFailure = 'no right';
    await advance(16_000);
    expect([obstacles(), names()]).toEqual([
      ['namespace t/n on cluster a: watchTopics has failed: no right'],
      ['t/n/x'],
    ]);
    supervisor.change({ topics: {} });
    await advance();
    expect([obstacles(), names()]).toEqual([[], []]);
  });
});

describe('invalid moves', () => {
  it.each<[unknown, string]>([
    [[], 'must map names or patterns to settings'],
    [{ [OLD]: 5 }, 'must be an object'],
    [{ [OLD]: { from: 'a', to: 'c' } }, '"c"'],
    [{ [OLD]: { from: 'b', to: 'a' } }, 'cluster b has no `openMove`'],
    [{ [OLD]: { from: 'a', to: 'a' } }, 'a topic cannot be moved onto itself'],
    [{ [OLD]: { ...FORTH, startAt: 'latest' } }, 'a move has no setting "startAt"'],
    [{ [OLD]: { ...FORTH, as: '' } }, 'must be the name of a topic'],
    [{ [OLD]: { ...FORTH, partitions: 1.5 } }, 'partitions'],
    [{ [OLD]: { ...FORTH, segments: 0 } }, 'segments'],
    [{ [OLD]: { ...FORTH, hash: 'boost' } }, 'must be java or go or murmur3'],
    [{ [OLD]: { ...FORTH, accept: 'grown' } }, 'must be a list of compacted, grown, retention'],
  ])('the moves %j are refused', (moves, text) => {
    const error = { code: 'invalidArgument', message: expect.stringContaining(text) };
    expect(() => new Adapter().start(moves as Moves)).toThrow(expect.objectContaining(error));
  });

  it('a pattern is refused if its cluster cannot list topics', () => {
    const { a, b, openMove } = new Adapter();
    const options = { topics: {}, moves: { 't/n/*': FORTH } };
    expect(() => supervise([a.ports({ openMove }), b.ports()], options)).toThrow('needs a cluster with `listTopics`');
  });

  it('one cluster is refused without the option moves', () => {
    expect(() => supervise([new TestCluster('a').ports()], { topics: {} })).toThrow('at least 2 are needed');
  });
});
