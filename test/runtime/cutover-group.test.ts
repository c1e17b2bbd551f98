/** A group whose clients keep running, with a kill at each change that a command makes. The simulator adds load and other faults. */
import { expect, it } from 'vitest';
import type { CutoverPorts, CutoverRecord, GroupMember, GroupRecord, SwitchAddress } from '../../src/ports/index.js';
import { cutOverGroup, undoGroup } from '../../src/runtime/index.js';
import { codecs } from '../support/codecs.js';
import { Stage } from './audit/stage.js';

const TOPICS = ['a', 'b'];
const ENDS = {
  cut: { stages: ['done', 'done'], phases: ['done', 'done'], address: 'destination' },
  undo: { stages: [undefined, undefined], phases: [undefined, undefined], address: 'source' },
};

class Group {
  address = 'source';
  /** Says if a client is connected to an end of a topic. */
  isConnected = (_topic: string, end: string) => end === this.address;
  private readonly stage = new Stage();
  private readonly records = new Map<string, CutoverRecord | undefined>();
  private readonly groups = new Map<string, GroupRecord | undefined>();

  get state() {
    const stages = TOPICS.map((topic) => this.records.get(topic)?.stage);
    return { stages, phases: TOPICS.map((topic) => this.groups.get(topic)?.phase), address: this.address };
  }

  /** Resolves with `ended`, with `killed` after the given number of changes, or with the text of the error. */
  run(command: keyof typeof ENDS, changes = Number.POSITIVE_INFINITY): Promise<string> {
    const outcome = new Promise<string>((end) => {
      let left = changes;
      const change = async (apply: () => unknown) =>
        void (await (left-- > 0 ? apply() : new Promise(() => end('killed'))));
      const switchAddress: SwitchAddress = (to) => change(() => Object.assign(this, { address: to }));
      const members = TOPICS.map((topic) => this.member(topic, change));
      const options = { name: 'all', clock: this.stage.clock, codecs, switchAddress };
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
      ports: ports as CutoverPorts,
      record: { load: async () => this.groups.get(topic), store: (one) => change(() => this.groups.set(topic, one)) },
      clients: {
        plan: async () => [],
        connectedTo: async (end) => (this.isConnected(topic, end) ? ['a client'] : []),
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
  expect(group.state).toEqual(ENDS.cut);
});
