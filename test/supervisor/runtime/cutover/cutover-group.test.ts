/** A group whose clients keep running, with a kill at each change that a command makes. The simulator adds load and other faults. */
import { describe, expect, it } from 'vitest';
import type { InventoryItem } from '../../../../src/supervisor/core/inventory/index.js';
import type { CutoverPorts, CutoverRecord } from '../../../../src/supervisor/ports/index.js';
import type { GroupMember, GroupRecord, SwitchAddress } from '../../../../src/supervisor/ports/private/index.js';
import { cutOverGroup, type GroupOptions, undoGroup } from '../../../../src/supervisor/runtime/index.js';
import { codecs } from '../../../support/codecs.js';
import { Stage } from '../audit/stage.js';

const ALL = Number.POSITIVE_INFINITY;
const TOPICS = ['a', 'b'];
const ENDS = {
  cut: { stages: ['done', 'done'], phases: ['done', 'done'], address: 'destination' },
  undo: { stages: [undefined, undefined], phases: [undefined, undefined], address: 'source' },
};

class Group {
  address = 'source';
  /** Says if a client is connected to an end of a topic. */
  isConnected = (_topic: string, end: string) => end === this.address;
  /** Returns false to let the switch report success without an effect. */
  onSwitch = (_to: string): boolean | Promise<boolean> => true;
  plan: readonly InventoryItem[] = [];
  /** The calls that have checked and counted the clients of the topic `a` on the source. */
  readonly looks: string[] = [];
  /** Replaces ports of a topic. */
  portsOf = (_topic: string, _ports: CutoverPorts): Partial<CutoverPorts> => ({});
  readonly steps: string[] = [];
  /** How long the address was closed the last time, in milliseconds. */
  closedMs = 0;
  readonly stage = new Stage();
  private readonly records = new Map<string, CutoverRecord | undefined>();
  private readonly groups = new Map<string, GroupRecord | undefined>();

  get state() {
    const stages = TOPICS.map((topic) => this.records.get(topic)?.stage);
    return { stages, phases: TOPICS.map((topic) => this.groups.get(topic)?.phase), address: this.address };
  }

  /** Resolves with `ended`, with `killed` after the given number of changes, or with the text of the error. */
  run(command: keyof typeof ENDS, changes = ALL, more: Partial<GroupOptions> = {}): Promise<string> {
    const outcome = new Promise<string>((end) => {
      let left = changes;
      const change = async (apply: () => unknown) =>
        void (await (left-- > 0 ? apply() : new Promise(() => end('killed'))));
      const switchAddress: SwitchAddress = (to) =>
        change(async () => {
          if (!(await this.onSwitch(to))) return;
          this.address = to;
          this.closedMs = this.stage.clock.now() - (to === 'closed' ? 0 : this.closedMs);
        });
      const onStep = (text: string) => void this.steps.push(text);
      const members = TOPICS.map((topic) => this.member(topic, change));
      const options = { name: 'all', clock: this.stage.clock, codecs, switchAddress, onStep, ...more };
      void (command === 'cut' ? cutOverGroup : undoGroup)(members, options)
        .then(() => 'ended', String)
        .then(end);
    });
    return this.stage.finish(outcome);
  }

  private member(topic: string, change: (apply: () => unknown) => Promise<void>): GroupMember {
    const ports: Partial<CutoverPorts> = {
      compared: this.stage.ports(),
      subscriptions: async () => [],
      load: async () => this.records.get(topic),
      enter: (record) => change(() => this.records.set(topic, record)),
      whyUnfenced: async () => undefined,
    };
    return {
      topic,
      ports: { ...ports, ...this.portsOf(topic, ports as CutoverPorts) } as CutoverPorts,
      record: { load: async () => this.groups.get(topic), store: (one) => change(() => this.groups.set(topic, one)) },
      clients: {
        plan: async () => {
          if (topic === 'a') this.looks.push('check');
          return this.plan;
        },
        connectedTo: async (end) => (this.isConnected(topic, end) ? ['a client'] : []),
        count: async (end) => {
          if (topic === 'a' && end === 'source') this.looks.push('count');
          return new Map(this.isConnected(topic, end) ? [['a producer', 1]] : []);
        },
        disconnect: async () => undefined,
      },
    };
  }
}

it.each([
  ['cut', 'cut', [undefined, 'preparing', 'stopping', 'committing', 'done']],
  ['cut', 'undo', [undefined, 'preparing', 'stopping', 'committing', 'done']],
  ['undo', 'undo', ['done', 'undoing', undefined]],
  ['undo', 'cut', ['done', 'undoing', undefined]],
] as const)(
  'after a kill at any change of "%s", "%s" brings all topics and the address to its end',
  async (killed, next, all) => {
    const phases = new Set();
    for (let changes = 0; ; changes++) {
      const group = new Group();
      group.isConnected = () => false;
      if (killed === 'undo') await group.run('cut');
      if ((await group.run(killed, changes)) !== 'killed') break;
      phases.add(group.state.phases[0]);
      expect([await group.run(next), group.state], `after ${changes} changes`).toEqual(['ended', ENDS[next]]);
    }
    expect([...phases]).toEqual(all);
  },
);

it.each([
  ['source', 'clients still reach the source: a client'],
  ['destination', 'clients use the destination before the cut-over: a client'],
])(
  'a group stays on the source if the closed address lets a client of one topic reach the %s',
  async (reached, text) => {
    const group = new Group();
    group.isConnected = (topic, end) => topic === 'b' && end === reached && group.address === 'closed';
    expect(await group.run('cut')).toContain(text);
    expect(group.state).toEqual(ENDS.undo);
  },
);

it('an undo changes nothing while clients that have followed the address are running', async () => {
  const group = new Group();
  await group.run('cut');
  expect(await group.run('undo')).toContain('Stop them before the undo');
  expect(await group.run('undo', ALL, { switchAddress: undefined, isForced: true })).toContain('Stop them before');
  expect(group.state).toEqual(ENDS.cut);
});

it('an undo that cannot switch the address says where the address has to lead', async () => {
  const group = new Group();
  await group.run('cut');
  group.isConnected = () => false;
  expect(await group.run('undo', ALL, { switchAddress: undefined })).toBe('ended');
  expect(group.steps.at(-1)).toContain('has not switched the address of the clients');
});

it('a client that connects while the operator is asked stops the cut-over before the address is closed', async () => {
  const group = new Group();
  const confirm = async () => {
    group.plan = [{ kind: 'readers', what: 'a late reader', fate: 'leftBehind', canLose: true }];
  };
  expect(await group.run('cut', ALL, { confirm })).toContain('a late reader');
  expect([group.state, group.steps.join().includes('closing')]).toEqual([ENDS.undo, false]);
});

describe('the arrival of the clients', () => {
  it('a cut-over waits for clients that pause before they reconnect, and counts them', async () => {
    const group = new Group();
    group.onSwitch = (to) => {
      const backAtMs = group.stage.clock.now() + 60_000;
      if (to === 'destination') group.isConnected = (topic) => topic === 'a' || group.stage.clock.now() > backAtMs;
      return true;
    };
    expect(await group.run('cut')).toBe('ended');
    expect(group.steps.slice(-2)).toEqual([
      expect.stringContaining('1 of 2 clients have arrived on the destination. Waiting up to 90 s'),
      '2 of 2 clients have arrived on the destination',
    ]);
  });

  it.each([{}, { confirm: async () => undefined }])('a counted client is checked afterwards, with %o', async (more) => {
    const group = new Group();
    expect([await group.run('cut', ALL, more), group.looks.slice(-2)]).toEqual(['ended', ['count', 'check']]);
  });

  it('a cut-over is unfinished until a client shows that the switch has had an effect', async () => {
    const group = new Group();
    group.onSwitch = (to) => to === 'closed';
    for (const _ of ['first', 'repeated']) {
      expect(await group.run('cut')).toContain('cut over, but 0 of 2 clients have arrived on the destination');
      expect(group.state.phases).toEqual(['committing', 'committing']);
    }
    group.onSwitch = () => true;
    expect([await group.run('cut'), group.state]).toEqual(['ended', ENDS.cut]);
  });

  it.each([
    ['one client is missing', ['a'], false, '1 of 2 clients have arrived on the destination. Missing: a producer on b'],
    ['all clients are missing and it is forced', [], true, '0 of 2 clients have arrived'],
  ])('a cut-over is finished, but fails, if %s', async (_, living: string[], isForced, text) => {
    const group = new Group();
    group.isConnected = (topic, end) => end === group.address && (end === 'source' || living.includes(topic));
    expect(await group.run('cut', ALL, { isForced })).toContain(text);
    expect(group.state).toEqual(ENDS.cut);
  });

  it('an undo counts the clients that a killed cut-over has left waiting', async () => {
    const group = new Group();
    await group.run('cut', 6);
    group.onSwitch = () => false;
    expect(await group.run('undo')).toContain('0 of 2 clients have arrived on the source');
    group.onSwitch = () => true;
    expect([await group.run('undo'), group.state]).toEqual(['ended', ENDS.undo]);
    expect(group.steps.at(-1)).toBe('2 of 2 clients have arrived on the source');
  });

  it('a failed cut-over does not say that producers can continue if no client has returned', async () => {
    const group = new Group();
    group.onSwitch = (to) => to === 'closed';
    group.portsOf = () => ({ whyUnfenced: async () => 'no process holds it' });
    expect(await group.run('cut')).toMatch(/no process holds it. 0 of 2 clients have arrived on the source/);
    expect(group.state.phases).toEqual(['stopping', 'stopping']);
  });
});

describe('the wait of the clients', () => {
  /** Lets the move end when the address is closed, with a message that it has not copied. */
  function stalling(): Group {
    const group = new Group();
    const { stage } = group;
    group.onSwitch = (to) => {
      if (to === 'closed') stage.write();
      return true;
    };
    return group;
  }

  it.each([
    ['no subscription', []],
    ['a subscription', [{ name: 'work', consumers: 0, backlog: 1 }]],
  ])('the clients of a topic with %s return to the source within 40 s if the move stalls', async (_, subscriptions) => {
    const group = stalling();
    const { a, b } = group.stage;
    const cluster = (topic: typeof a) => ({
      cluster: topic.cluster,
      layout: async () => topic.layout,
      ends: async () => new Map(topic.entries(0).map(({ position }) => [0, position])),
      cursorsFrom: () => a.cursors('b').load(),
      read: async (_id: number, _after: unknown, visit: (entry: unknown) => void) => ({
        reach: async () => topic.entries(0).forEach(visit),
        close: async () => undefined,
      }),
    });
    const positions = {
      source: { cursors: () => undefined },
      destination: { cursors: () => undefined },
      create: async () => undefined,
    };
    group.portsOf = () =>
      ({
        ...{ source: cluster(a), destination: cluster(b), positions },
        subscriptions: async () => (group.address === 'closed' ? subscriptions : []),
      }) as unknown as CutoverPorts;
    expect(await group.run('cut')).toMatch(/the move has not copied .* can continue on the source/);
    expect([group.state, group.closedMs < 40_000]).toEqual([ENDS.undo, true]);
  });

  it('the clients return to the source after a minute if a cluster never answers a read', async () => {
    const group = stalling();
    group.portsOf = (_, { compared }) => {
      const read: typeof compared.source.read = async function* (_segment, _range, signal) {
        for (;;) yield await group.stage.clock.sleep(1_000, signal).then(() => []);
      };
      return { compared: { ...compared, source: { ...compared.source, read } } };
    };
    expect(await group.run('cut')).toContain(
      'comparing the last messages has taken over 60 s while the clients waited',
    );
    expect([group.state, group.closedMs < 65_000]).toEqual([ENDS.undo, true]);
  });

  it('the address leads to the source even if the records are out of reach before the commit', async () => {
    const group = new Group();
    const lost = () => Promise.reject(new Error('no answer'));
    group.portsOf = (_, { load }) => ({ enter: lost, load: () => (group.address === 'closed' ? lost() : load()) });
    expect(await group.run('cut')).toContain('The producers may be stopped, so repeat or undo');
    expect(group.address).toBe('source');
  });

  it('a cut-over says that the address is closed if only a part of the group is committed', async () => {
    const group = new Group();
    group.portsOf = (topic, { enter }) => ({
      enter: (record) => (topic === 'b' && record?.stage === 'done' ? Promise.reject(new Error('no')) : enter(record)),
    });
    expect(await group.run('cut')).toContain('the address of the clients may be closed, so repeat or undo');
    expect(group.address).toBe('closed');
  });

  it('an undo opens the address even if a fence cannot be lifted', async () => {
    const group = new Group();
    await group.run('cut', 6);
    group.portsOf = () => ({ enter: () => Promise.reject(new Error('no answer')) });
    expect(await group.run('undo')).toContain('so repeat the undo');
    expect(group.address).toBe('source');
  });
});

it('a successful cut-over reports no step for a single topic, and a warning of all topics once', async () => {
  const group = new Group();
  group.portsOf = () => ({ warnings: async () => ['before'], detach: async () => ['after'] });
  await group.run('cut');
  expect(group.steps.filter((text) => text.startsWith('warning'))).toEqual(['warning: before', 'warning: after']);
  expect(group.steps).toEqual([...new Set(group.steps)]);
});

it('the clients do not wait until the destination stops keeping messages, but the group is unfinished until then', async () => {
  const group = new Group();
  const seen: unknown[] = [];
  const stopKeeping = async () => {
    await group.stage.clock.sleep(5_000, new AbortController().signal);
    seen.push(group.state);
  };
  group.portsOf = (topic) => (topic === 'b' ? { stopKeeping } : {});
  expect([await group.run('cut'), group.state]).toEqual(['ended', ENDS.cut]);
  expect(seen).toEqual([{ ...ENDS.cut, phases: ['committing', 'committing'] }]);
});
