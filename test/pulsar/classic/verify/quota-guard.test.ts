import { expect, it } from 'vitest';
import { systemClock } from '../../../../src/index.js';
import { QuotaGuard } from '../../../../src/pulsar/classic/verify/quota-guard.js';
import { onStage, pass, TOPIC } from '../stage.js';

it('the guard of the audit reports a partition for as long as its statistics cannot be read', () =>
  onStage({ partitions: 2 }, async (stage) => {
    const guard = new QuotaGuard({
      cluster: 'a',
      ports: stage.connect('a').classicTopics,
      clock: systemClock,
      topics: async () => [TOPIC],
      isAudited: () => true,
      hurry: () => undefined,
      notify: () => undefined,
    });
    const { unreadable } = stage.broker('a');
    unreadable.add(stage.topic('a', 1).name);
    const stopping = new AbortController();
    const running = guard.run(stopping.signal);
    await pass(70_000);
    const cause = 'the audit cannot watch the backlog quota: partition 1 cannot be read: Connection refused';
    expect([...guard.conditions()]).toEqual([{ code: 'auditStalled', place: { topic: TOPIC, cluster: 'a' }, cause }]);
    unreadable.clear();
    await pass(25_000);
    expect([...guard.conditions()]).toEqual([]);
    stopping.abort();
    await running;
  }));
