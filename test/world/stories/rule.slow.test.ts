/** The rule of syncing is the same for each kind of topic, so one list of stories runs on all of them. */
import { describe, expect, it } from 'vitest';
import { PULSAR_STAGES, STAGES, type Stage, wait } from './stages.js';

const backlogsOf = ({ east, west }: Stage) => Promise.all([east.backlog(), west.backlog()]);
const statesOf = ({ lines }: Stage) => lines().flatMap(({ to, state }) => (state ? `${to}: ${state}` : []));
const adviceOf = ({ lines }: Stage) => lines().find(({ advice }) => advice)?.advice;

/** Runs the command that the status names, and confirms it unless that is switched off. */
async function follow(stage: Stage, expected: string, confirms = true): Promise<void> {
  const line = adviceOf(stage)?.command?.join(' ');
  expect(line?.replace(` ${stage.names}`, '')).toBe(expected);
  await stage.run(confirms ? `${line} --yes` : `${line}`);
}

/** The consumers of one cluster process new messages, and the other cluster follows. */
async function expectSyncing(stage: Stage, from: 'east' | 'west'): Promise<void> {
  await stage[from].send();
  await stage[from].consume();
  expect([await backlogsOf(stage), statesOf(stage)]).toEqual([
    [0, 0],
    [`${from === 'east' ? 'west' : 'east'}: mirror`],
  ]);
}

/** `meanwhile` happens while isthmus cannot read east. */
async function outage(stage: Stage, meanwhile: () => Promise<unknown>): Promise<void> {
  const end = stage.hideEast();
  await meanwhile();
  end();
  await wait(45);
}

/** Each begins with a mirror on west, and an application on east that rests with a backlog of two entries. */
const STORIES: Record<string, (stage: Stage) => Promise<void>> = {
  async 'a drill during an outage takes nothing from the active cluster, and resync ends it'(stage) {
    await outage(stage, stage.west.consume);
    expect([await backlogsOf(stage), statesOf(stage)]).toEqual([[2, 0], ['west: stopped']]);
    expect(adviceOf(stage)?.remedy).toMatch(/drill.* resync.* moved.* switch/);
    await expect(stage.run(`resync ${stage.names} --from west --to east --yes`)).rejects.toThrow('the active cluster');
    await stage.run(`resync ${stage.names} --from east --to west --yes`);
    expect(await backlogsOf(stage)).toEqual([2, 2]);
    await expectSyncing(stage, 'east');
  },
  async 'after --lost, the lost cluster returns as a mirror, and the failback asks nothing'(stage) {
    await outage(stage, () => stage.run(`switch ${stage.names} --lost east --to west`));
    await expectSyncing(stage, 'west');
    await stage.east.send();
    await stage.run(`switch ${stage.names} --from west --to east`);
    expect(await backlogsOf(stage)).toEqual([2, 2]);
    await expectSyncing(stage, 'east');
  },
  async 'after --lost, an idle subscription keeps its backlog whatever happens on the old cluster'(stage) {
    await outage(stage, () => stage.run(`switch ${stage.names} --lost east --to west`));
    await stage.east.consume();
    expect([await backlogsOf(stage), statesOf(stage)]).toEqual([[0, 2], ['east: stopped']]);
  },
  async 'consumers fail over without a command, and the commands of the status protect them again'(stage) {
    await outage(stage, async () => {
      await stage.west.consume();
      await follow(stage, 'switch --lost east --to west', false);
    });
    expect([await backlogsOf(stage), statesOf(stage)]).toEqual([[2, 0], ['east: stopped']]);
    await follow(stage, 'resync --from west --to east');
    await expectSyncing(stage, 'west');
  },
  async 'a failback without an earlier --lost asks, and then repeats and misses nothing'(stage) {
    await outage(stage, stage.west.consume);
    await stage.west.send();
    const failback = `switch ${stage.names} --from west --to east`;
    await expect(stage.run(failback)).rejects.toThrow('Nothing was changed');
    await stage.run(`${failback} --yes`);
    expect(await backlogsOf(stage)).toEqual([2, 2]);
    await expectSyncing(stage, 'east');
  },
  async 'after a replay on the active cluster, resync gives the standby those messages too'(stage) {
    await stage.east.rewind();
    await stage.run(`resync ${stage.names} --from east --to west --yes`);
    await wait(45);
    await stage.run(`switch ${stage.names} --lost east --to west`);
    const [east, west] = await backlogsOf(stage);
    expect([east > 2, west]).toEqual([true, east]);
  },
};

describe.each(Object.entries(STAGES))('on %s', { timeout: 120_000 }, (_, onStage) => {
  it.each(Object.entries(STORIES))('%s', (_title, story) =>
    onStage(async (stage) => {
      await expectSyncing(stage, 'east');
      await stage.east.send();
      await story(stage);
    }),
  );
});

// A storage cannot list its subscriptions, so it has no patterns.
describe.each(Object.entries(PULSAR_STAGES))('on %s', { timeout: 120_000 }, (_, onStage) => {
  it('a pattern takes over no subscription that the standby has, until the resync that the status names', () =>
    onStage(async (stage) => {
      await stage.east.send();
      await stage.east.consume();
      await expect(stage.run('switch --all --from east --to west')).rejects.toThrow('add --yes');
      expect([await backlogsOf(stage), statesOf(stage)]).toEqual([[0, 2], ['west: waiting']]);
      await follow(stage, 'resync --from east --to west');
      await expectSyncing(stage, 'east');
    }, true));
});
