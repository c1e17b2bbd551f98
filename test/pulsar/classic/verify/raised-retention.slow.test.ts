/** A broker does not show whether it has ever had a message. After a retention is raised, deleted copies look like lost ones. */
import { expect, it } from 'vitest';
import { onStage, pass, TOPIC } from '../stage.js';

const retention = (limit: number) => ({ retention: { retentionTimeInMinutes: limit, retentionSizeInMB: limit } });

it('copies that were deleted before a retention was raised count as missing, and a repair sends none unasked', () =>
  onStage({}, async (stage) => {
    stage.setPolicies('a', retention(-1));
    stage.setPolicies('b', retention(0));
    await stage.write('a', 3);
    stage.roll('b');
    await stage.write('a', 1);
    await pass(130_000);
    expect((await stage.call(`verify ${TOPIC}`)).said.join()).toContain('may have deleted');
    stage.setPolicies('b', retention(-1));
    expect((await stage.call(`verify ${TOPIC}`)).said.join()).toContain('missing on b: 3 messages');
    const { code, said } = await stage.call(`verify ${TOPIC} --repair`);
    expect([code, said.join()]).toEqual([
      1,
      expect.stringMatching(/only after a confirmation: .*stores no older copy/),
    ]);
    expect(stage.topic('b').ledgers.entries.filter(({ isMarker }) => !isMarker)).toHaveLength(1);
  }));
