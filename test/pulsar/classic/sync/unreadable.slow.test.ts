/** A lasting failure of a request about a mirror is never green, and its report ends with the failure. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/admin/index.js';
import { PulsarFollowedTopic } from '../../../../src/pulsar/adapter/classic/index.js';
import { failRequests } from '../../../world/stories/command-line.js';
import { onStage, TOPIC } from '../stage.js';
import { has, Scene, selecting, story } from './guard-scene.js';
import { wait } from './standby-stage.js';

afterEach(() => void vi.restoreAllMocks());

async function expectReportUntil(repair: () => void, scene: Scene, cause: string): Promise<void> {
  await wait(180);
  expect(scene.status.problems).toContainEqual(expect.objectContaining({ code: 'failoverAtRisk', cause: has(cause) }));
  repair();
  await wait(90);
  expect(scene.codes).toEqual([]);
}

async function useStandby(scene: Scene, file: object): Promise<void> {
  await scene.stage.write('a', 1);
  scene.standby.consume();
  await scene.stage.write('a', 20);
  await wait(20);
  await scene.restart(file);
  expect(scene.codes).toEqual([]);
}

describe('the status warns', () => {
  story('while the backlog of a used standby that has left the file cannot be measured', {}, async (scene) => {
    await useStandby(scene, { topics: {} });
    const repair = failRequests(scene.stage.broker('b'), (path) => /\/(partitioned-)?stats$/.test(path));
    await expectReportUntil(repair, scene, 'its backlog cannot be watched');
  });

  story('while a topic with a standby cannot be read, after a restart without it in the file', {}, async (scene) => {
    await useStandby(scene, { topics: {} });
    const repair = failRequests(scene.stage.broker('b'), (path) => path.includes(TOPIC));
    await scene.restart();
    await expectReportUntil(repair, scene, 'its subscriptions cannot be read');
  });

  story('while the quota of one partition cannot be read', { partitions: 2 }, async (scene) => {
    await useStandby(scene, selecting());
    const { read } = PulsarAdmin.prototype;
    vi.spyOn(PulsarAdmin.prototype, 'read').mockImplementation(async function (this: PulsarAdmin, path, ...rest) {
      const answer = await read.call(this, path, ...rest);
      // A broker leaves out the partitions that it could not ask.
      if (path.includes('partitioned-stats') && answer.type === 'ok') Object(answer.value).partitions?.delete(1);
      return answer;
    });
    const repair = failRequests(scene.stage.broker('b'), (path) => path.endsWith('partition-1/stats'));
    await expectReportUntil(repair, scene, 'partition 1 cannot be read');
  });

  story('while a mirror cannot be kept from expiring', {}, async (scene) => {
    const expiry = vi.spyOn(PulsarFollowedTopic.prototype, 'expiryMs').mockRejectedValue(new Error('status 503'));
    await expectReportUntil(() => expiry.mockRestore(), scene, 'may expire');
  });

  it('while a topic cannot be searched for the mirrors of an earlier release', () =>
    onStage({}, async (stage) => {
      const scene = new Scene(stage);
      const search = vi
        .spyOn(PulsarFollowedTopic.prototype, 'subscriptions')
        .mockRejectedValue(new Error('status 503'));
      await scene.restart({ classicTopics: { [TOPIC]: {} } });
      await expectReportUntil(() => search.mockRestore(), scene, 'may go unwatched');
    }));
});
