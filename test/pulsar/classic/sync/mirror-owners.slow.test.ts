/** isthmus destroys only a mirror that it knows to be its own and unused, and keeps watching the others. */
import { describe, expect, onTestFinished, vi } from 'vitest';
import { PulsarFollowedTopic } from '../../../../src/pulsar/adapter/classic/index.js';
import type { Program } from '../../../../src/pulsar/cli/commands/run/program.js';
import { runCommand } from '../../../sweep/command.js';
import { failRequests } from '../../../world/stories/command-line.js';
import { NAMESPACE, TOPIC } from '../stage.js';
import { has, type Scene, SYNCED, selecting, startProgram, story } from './guard-scene.js';
import { wait } from './standby-stage.js';

const END = `end ${TOPIC}`;
const EXCLUDED = selecting('*', '!billing');
const UNINSTALLED = { classicTopics: { [`${NAMESPACE}/*`]: {} } };
const BOTH_WAYS = { senders: ['a', 'b'] };

const problemsOf = (program: Program) => program.status().problems ?? [];

function roleOn({ stage }: Scene, cluster: string) {
  const text = Reflect.get(stage.topic(cluster).stored.subscriptionProperties?.get('billing') ?? {}, 'isthmus.role');
  return text && JSON.parse(text);
}

/** The active cluster processes messages that the unsynced mirror keeps, and the standby's quota is nearly full of them. */
async function fillWithProcessed(scene: Scene): Promise<void> {
  await scene.stage.write('a', 20);
  scene.active.connect();
  scene.active.consume();
  scene.limit(0.85);
  await wait(60);
}

describe('a deselected mirror that a job has used while isthmus was down', () => {
  async function useUnobserved(scene: Scene): Promise<void> {
    await scene.stop();
    await scene.stage.write('a', 2);
    scene.standby.consume();
    scene.standby.unload();
    await scene.restart(EXCLUDED);
  }

  story('keeps its backlog near a blocking quota, although consumers run on the active cluster', {}, async (scene) => {
    await useUnobserved(scene);
    await fillWithProcessed(scene);
    await scene.restart();
    await wait(30);
    expect([scene.standby.open.length, scene.codes]).toEqual([20, ['standbyNearQuota', 'mirrorNotSelected']]);
    expect(scene.status.problems?.[0]?.remedy).toContain('an application may have used it');
  });

  story('is removed by `end` only after a question that names its backlog', {}, async (scene) => {
    await useUnobserved(scene);
    await fillWithProcessed(scene);
    expect(await scene.isthmus(END)).toEqual([1, has('may have used it. Removing it drops its backlog of 20 entries')]);
    expect(await scene.isthmus(`${END} --dry-run`)).toEqual([0, has('needs a confirmation')]);
    expect(scene.standby.open).toHaveLength(20);
    expect(await scene.isthmus(END, EXCLUDED, true)).toEqual([0, has('and its backlog of 20 entries?')]);
    expect(scene.standby.subscriptions).toEqual([]);
  });

  story('stays if the job runs again while the question of `end` waits', {}, async (scene) => {
    await useUnobserved(scene);
    await fillWithProcessed(scene);
    const command = { line: END, config: EXCLUDED, answer: true };
    const { lines } = await runCommand(scene.stage, command, undefined, (text) => {
      if (text.endsWith('entries?')) scene.standby.consume(...scene.standby.open.slice(1));
    });
    expect([lines.at(-1), scene.standby.open.length]).toEqual([has('consumers have used it'), 19]);
  });
});

story(
  'a deselected mirror is still guarded if its ledger has only rolled over while isthmus was down',
  {},
  async (scene) => {
    await scene.stop();
    await scene.stage.write('a', 2);
    scene.stage.roll('b');
    await scene.stage.write('a', 2);
    await scene.restart(EXCLUDED);
    await fillWithProcessed(scene);
    expect(scene.standby.open.length).toBeLessThan(24);
  },
);

describe('a deselected mirror without a backlog, whose broker replaces the ledger', () => {
  const WITHOUT_RETENTION = { retaining: ['a'] };

  async function drainAndExclude(scene: Scene): Promise<void> {
    await scene.stage.write('a', 2);
    scene.active.consume();
    await wait(20);
    await scene.restart(EXCLUDED);
  }

  story('is still guarded if isthmus has watched it all the time', WITHOUT_RETENTION, async (scene) => {
    await drainAndExclude(scene);
    scene.standby.unload();
    await wait(60);
    await fillWithProcessed(scene);
    expect(scene.standby.open.length).toBeLessThan(20);
  });

  story(
    'keeps its messages if a job may have drained it while its statistics failed',
    WITHOUT_RETENTION,
    async (scene) => {
      await drainAndExclude(scene);
      const repair = failRequests(scene.stage.broker('b'), (path) => path.includes(TOPIC));
      await scene.stage.write('a', 2);
      scene.standby.consume();
      scene.standby.unload();
      await wait(60);
      repair();
      await wait(30);
      await fillWithProcessed(scene);
      expect(scene.standby.open).toHaveLength(20);
    },
  );
});

story(
  'a mirror warns, and `end` asks, if it is deselected after a change of the state namespace',
  {},
  async (scene) => {
    const renamed = { stateNamespace: 'public/renamed' };
    await scene.restart({ ...renamed, ...SYNCED });
    await scene.restart({ ...renamed, ...EXCLUDED });
    expect(scene.codes).toEqual(['mirrorNotSelected']);
    expect(await scene.isthmus(END)).toEqual([1, has('add --yes')]);
    expect(await scene.isthmus(`${END} --yes`)).toEqual([0, has('removed the unused mirror')]);
  },
);

describe('a second installation with its own state namespace', () => {
  const AUDITING = { stateNamespace: 'public/second', classicTopics: { [`${NAMESPACE}/*`]: { audit: 'positions' } } };

  story('reports nothing about a working mirror, and `end --yes` leaves the mirror and its role', {}, async (scene) => {
    await scene.stage.write('a', 20);
    const role = roleOn(scene, 'b');
    const second = startProgram(AUDITING);
    await wait(60);
    expect(problemsOf(second)).toEqual([]);
    expect(await scene.isthmus('check', AUDITING)).toEqual([0, expect.not.stringContaining('does not select')]);
    await second.stop();
    const uninstalled = { ...AUDITING, ...UNINSTALLED };
    expect(await scene.isthmus(`${END} --yes`, uninstalled)).toEqual([0, has('another state namespace syncs it')]);
    expect([scene.standby.open.length, roleOn(scene, 'b')]).toEqual([20, role]);
  });

  story('alerts, and takes nothing, if the mirror nears a quota while its owner is down', {}, async (scene) => {
    await scene.stop();
    const second = startProgram(AUDITING);
    await wait(40);
    await fillWithProcessed(scene);
    expect(scene.standby.open).toHaveLength(20);
    const [problem] = problemsOf(second);
    expect([problem?.code, problem?.command]).toEqual(['standbyNearQuota', undefined]);
  });

  story('takes over the mirror, and guards it, when the name moves to its file', {}, async (scene) => {
    const moved = { stateNamespace: 'public/second' };
    const second = startProgram({ ...moved, ...SYNCED });
    await wait(40);
    await scene.restart(EXCLUDED);
    await wait(20);
    expect([roleOn(scene, 'b').owners, scene.codes]).toEqual([['public/second'], []]);
    await second.stop();
    await scene.restart({ ...moved, ...EXCLUDED });
    expect(scene.status.problems).toMatchObject([{ remedy: has('or remove the mirror'), command: ['end', TOPIC] }]);
  });
});

describe('a second configuration with the same state namespace', () => {
  const OTHER = { classicTopics: { [`${NAMESPACE}/parcels`]: { subscriptions: ['billing'] } } };
  const adviceOf = (program: Program) => problemsOf(program).filter(({ code }) => code === 'mirrorNotSelected');

  story('leaves the mirror alone while a process that does not lead selects it', {}, async (scene) => {
    await scene.stop();
    const second = startProgram(OTHER);
    await wait(10);
    await scene.restart();
    await fillWithProcessed(scene);
    expect(adviceOf(second)).toMatchObject([{ remedy: has('give all processes the same file') }]);
    expect(adviceOf(second)[0]?.command).toBeUndefined();
    expect(await scene.isthmus(`${END} --yes`, OTHER)).toEqual([1, has('a running process still selects it')]);
    expect(scene.standby.open).toHaveLength(20);
  });

  story('leaves the mirror alone while the process that selects it is down', {}, async (scene) => {
    const second = startProgram(OTHER);
    await wait(60);
    await scene.stop();
    await wait(30);
    await fillWithProcessed(scene);
    expect(adviceOf(second)).toMatchObject([{ remedy: has('another configuration') }]);
    expect(adviceOf(second)[0]?.command).toBeUndefined();
    expect(await scene.isthmus(END, OTHER)).toEqual([1, has('add --yes')]);
    expect(scene.standby.open).toHaveLength(20);
  });

  story('counts as a rollout, and guards the mirror, if both have run only briefly together', {}, async (scene) => {
    startProgram(EXCLUDED);
    await wait(20);
    await scene.stop();
    await wait(30);
    await fillWithProcessed(scene);
    expect(scene.standby.open.length).toBeLessThan(20);
  });
});

describe('the role of version 0.9.0, which names no owner', () => {
  async function dropOwners(scene: Scene): Promise<void> {
    await scene.stop();
    const { owners, ...role } = roleOn(scene, 'b');
    expect(owners).toEqual(['public/isthmus']);
    scene.stage.topic('b').stored.subscriptionProperties?.set('billing', { 'isthmus.role': JSON.stringify(role) });
  }

  story('is claimed by the installation that syncs the mirror', {}, async (scene) => {
    await dropOwners(scene);
    await scene.restart();
    await scene.restart(EXCLUDED);
    expect(await scene.isthmus(END)).toEqual([0, has('removed the unused mirror')]);
  });

  story('is not claimed by an installation that only watches the mirror', {}, async (scene) => {
    await dropOwners(scene);
    await scene.restart(EXCLUDED);
    await fillWithProcessed(scene);
    expect([scene.standby.open.length, scene.codes]).toEqual([20, ['standbyNearQuota', 'mirrorNotSelected']]);
    expect(await scene.isthmus(END)).toEqual([1, has('it has no owner')]);
  });
});

describe('a replicated subscription of Pulsar', () => {
  function replicate({ stage }: Scene, ...clusters: string[]): void {
    for (const cluster of clusters) Object.assign(stage.topic(cluster).stored, { replicated: new Set(['billing']) });
  }

  story('keeps its deselected mirror, without a warning', BOTH_WAYS, async (scene) => {
    replicate(scene, 'a');
    await scene.restart(EXCLUDED);
    await scene.stage.write('a', 20);
    await wait(30);
    expect(scene.codes).toEqual([]);
    expect(await scene.isthmus(`${END} --yes`)).toEqual([0, has("Pulsar's replicated subscription keeps it current")]);
    expect(scene.standby.open).toHaveLength(20);
  });

  story('does not disarm the guard on a topic that is replicated in one direction', {}, async (scene) => {
    replicate(scene, 'a', 'b');
    await scene.restart(EXCLUDED);
    await fillWithProcessed(scene);
    expect(scene.standby.open.length).toBeLessThan(20);
  });

  story('does not disarm the guard after it is deleted on the active cluster', BOTH_WAYS, async (scene) => {
    replicate(scene, 'a', 'b');
    await scene.orphan(20);
    scene.limit(0.85);
    await wait(60);
    expect(scene.standby.open).toHaveLength(15);
  });
});

describe('a new process that finds a mirror of a replicated subscription', () => {
  async function problemsWithin(scene: Scene, delaySeconds: number) {
    Object.assign(scene.stage.topic('a').stored, { replicated: new Set(['billing']) });
    await scene.stop();
    const { subscriptions } = PulsarFollowedTopic.prototype;
    const slowed = vi.spyOn(PulsarFollowedTopic.prototype, 'subscriptions');
    onTestFinished(() => slowed.mockRestore());
    slowed.mockImplementation(async function (this: PulsarFollowedTopic, ...all) {
      if (this.cluster === 'a') await wait(delaySeconds);
      return subscriptions.apply(this, all);
    });
    const program = startProgram(EXCLUDED);
    const seen = [];
    for (let second = 0; second < 60; second++, await wait(1)) seen.push(...problemsOf(program));
    return seen.filter(({ code }) => code === 'mirrorNotSelected');
  }

  story('reports nothing before the active cluster has answered', BOTH_WAYS, async (scene) => {
    expect(await problemsWithin(scene, 5)).toEqual([]);
  });

  story('advises no removal while the active cluster is too slow', BOTH_WAYS, async (scene) => {
    const remedies = (await problemsWithin(scene, 50)).map(({ remedy }) => remedy);
    expect(new Set(remedies)).toEqual(new Set([has('check that a answers')]));
  });
});

describe('a standby that `end` leaves', () => {
  async function switchToB(scene: Scene): Promise<void> {
    expect(await scene.isthmus(`switch ${TOPIC} billing --from a --to b`)).toEqual([0, expect.anything()]);
  }

  async function fillFormerActive(scene: Scene): Promise<void> {
    await scene.stage.write('b', 20);
    const limitSize = Math.round(scene.stage.topic('a').quotas.backlogBytes / 0.85);
    scene.active.setPolicies({ backlogQuota: { limitSize, limitTime: -1, policy: 'producer_exception' } });
    await wait(90);
  }

  const FILES = { 'is excluded': EXCLUDED, 'was the last name': selecting(), 'has left with its setting': UNINSTALLED };
  for (const [how, file] of Object.entries(FILES)) {
    story(`is still watched after a switch, if it ${how}`, BOTH_WAYS, async (scene) => {
      await switchToB(scene);
      await scene.restart(file);
      expect(await scene.isthmus(`${END} --yes`)).toEqual([0, has('stays on a')]);
      await fillFormerActive(scene);
      expect([scene.active.open.length, scene.codes]).toEqual([20, ['standbyNearQuota', 'mirrorNotSelected']]);
    });
  }

  story('is watched if it was deselected while its cluster was lost', BOTH_WAYS, async (scene) => {
    await scene.stop();
    expect((await scene.isthmus(`switch ${TOPIC} billing --lost a --to b`))[0]).toBe(0);
    await scene.restart(EXCLUDED);
    expect(await scene.isthmus(END)).toEqual([0, has('stays on a')]);
    await fillFormerActive(scene);
    expect([scene.active.open.length, scene.codes]).toEqual([20, ['standbyNearQuota', 'mirrorNotSelected']]);
  });

  story('does not fail the command while another subscription is still selected', BOTH_WAYS, async (scene) => {
    scene.stage.topic('a').subscribe('shipping', 'earliest');
    await switchToB(scene);
    await scene.restart(EXCLUDED);
    expect(await scene.isthmus(END)).toEqual([0, expect.stringMatching(/billing stays on a.*shipping stays on b/)]);
  });

  story('is still watched after a drill whose consumers have left', {}, async (scene) => {
    await scene.stage.write('a', 1);
    scene.standby.consume();
    await wait(20);
    await scene.restart(EXCLUDED);
    expect(await scene.isthmus(END)).toEqual([0, has('consumers have used it')]);
    await fillWithProcessed(scene);
    expect(scene.codes).toEqual(['standbyNearQuota']);
  });

  story('is still watched if a forced switch has left it with its backlog', BOTH_WAYS, async (scene) => {
    await scene.stage.drop(2);
    expect((await scene.isthmus(`switch ${TOPIC} billing --from a --to b --force --yes`))[0]).toBe(0);
    await scene.restart(EXCLUDED);
    await scene.isthmus(END);
    await fillFormerActive(scene);
    expect(scene.codes).toContain('standbyNearQuota');
  });

  story('loses its role while consumers are connected to it', BOTH_WAYS, async (scene) => {
    await switchToB(scene);
    await scene.restart(EXCLUDED);
    scene.active.connect();
    expect(await scene.isthmus(END)).toEqual([0, has('removed the properties')]);
    expect([roleOn(scene, 'a'), roleOn(scene, 'b')]).toEqual([undefined, undefined]);
  });

  story('keeps its role if a process without work is just starting', BOTH_WAYS, async (scene) => {
    await switchToB(scene);
    await scene.stop();
    const ending = scene.isthmus(END, UNINSTALLED);
    await wait(2);
    startProgram(UNINSTALLED);
    expect([(await ending)[0], roleOn(scene, 'a')?.active]).toEqual([0, 'b']);
  });

  story('loses its role when isthmus is removed', BOTH_WAYS, async (scene) => {
    await switchToB(scene);
    await scene.stop();
    expect(await scene.isthmus(END, UNINSTALLED)).toEqual([0, has('Its backlog grows')]);
    expect([roleOn(scene, 'a'), roleOn(scene, 'b')]).toEqual([undefined, undefined]);
  });

  story('does not make the command wait again for a starting process', BOTH_WAYS, async (scene) => {
    const names = ['mail', 'search', 'shipping', 'stock'];
    for (const name of names) scene.stage.topic('a').subscribe(name, 'earliest');
    await scene.restart(selecting(...names));
    for (const name of names) await scene.isthmus(`switch ${TOPIC} ${name} --from a --to b`);
    await scene.stop();
    const printedAtMs: number[] = [];
    const { exit } = await runCommand(scene.stage, { line: END, config: UNINSTALLED }, undefined, (text) => {
      if (/subscription \w+ stays on a/.test(text)) printedAtMs.push(Date.now());
    });
    expect([exit, printedAtMs.length]).toEqual([0, names.length]);
    // The clock is simulated, and one wait takes 5 s.
    expect(Math.max(...printedAtMs) - Math.min(...printedAtMs)).toBeLessThan(5_000);
  });
});
