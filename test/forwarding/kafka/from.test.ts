/** The option `from` never skips records that came after the start of the copy. */
import type { KafkaTopicOptions } from 'isthmus/adapters/kafka';
import { describe, expect, it } from 'vitest';
import { FakeLog } from './fake-log.js';
import { type Copy, MINUTE_MS, pass, Stage } from './stage.js';

const NEW_ID = '00000002-0000-4000-8000-000000000000';

async function start(stage: Stage, options: Partial<KafkaTopicOptions> = {}): Promise<Copy> {
  const copy = stage.copy({}, stage.open(options));
  await pass(20_000);
  return copy;
}

const stop = (copy: Copy) => Promise.all([copy.close(), pass(2_000)]);
const codesOf = ({ reports }: Copy) => reports.map(({ code }) => code).filter((code) => code !== 'callFailed');

function recreate(stage: Stage, count: number): void {
  stage.topicId = NEW_ID;
  stage.logs = [new FakeLog()];
  stage.log().append(count, 'plain', Date.now());
}

describe('a recreated topic with offsets in from', () => {
  const TAKEOVER = { from: { 0: 400 } };

  async function takeOver(options: Partial<KafkaTopicOptions> = TAKEOVER) {
    const stage = new Stage();
    stage.log().append(500);
    const copy = await start(stage, options);
    return { stage, copy, newRecords: () => stage.records.filter(({ topicId }) => topicId === NEW_ID).length };
  }

  it('stops a running process and each new process, and is copied whole without the offsets', async () => {
    const { stage, copy: running, newRecords } = await takeOver();
    recreate(stage, 1_000);
    await pass(MINUTE_MS);
    for (const copy of [running, await start(stage, TAKEOVER), await start(stage, TAKEOVER)]) {
      expect(copy.status).toMatchObject([{ state: 'stopped', stop: { code: 'recreated' } }]);
      expect([codesOf(copy), newRecords()]).toEqual([['recreated'], 0]);
      await stop(copy);
    }
    expect([codesOf(await start(stage)), newRecords()]).toEqual([['recreated'], 1_000]);
  });

  it('stops if no process ran at its creation, and begins at the offset that is given in the restartAt of the report', async () => {
    const { stage, copy, newRecords } = await takeOver();
    await stop(copy);
    recreate(stage, 1_000);
    const stopped = await start(stage, TAKEOVER);
    expect([stopped.status[0]?.state, newRecords()]).toEqual(['stopped', 0]);

    const entries = /restartAt: (.*)/.exec(stopped.reports[0]?.message ?? '')?.[1] ?? '';
    await start(stage, { ...TAKEOVER, restartAt: JSON.parse(entries.replace('FIRST_NEW_OFFSET', '300')) });
    expect(newRecords()).toBe(700);
  });

  it('does not stop if the offsets are 0, which skips nothing', async () => {
    const { stage, newRecords } = await takeOver({ from: { 0: 0 } });
    recreate(stage, 1_000);
    await pass(MINUTE_MS);
    expect(newRecords()).toBe(1_000);
  });
});

describe('a copy that gives the present time as from at each start', () => {
  const now = () => ({ from: new Date() });

  async function startAndStop(): Promise<Stage> {
    const stage = new Stage();
    stage.log().append(50, 'plain', Date.now() - 1);
    await stop(await start(stage, now()));
    expect(stage.records).toEqual([]);
    return stage;
  }

  it.each<[string, (stage: Stage) => void]>([
    [
      'a partition that was added',
      (stage) => {
        stage.logs.push(new FakeLog());
        stage.log(1).append(100, 'plain', Date.now());
      },
    ],
    ['a topic that was recreated', (stage) => recreate(stage, 100)],
    [
      'a partition whose first start was interrupted',
      (stage) => {
        for (const segment of stage.segments) segment.delete(`${stage.topicId}/0`);
        stage.log().append(100, 'plain', Date.now());
      },
    ],
  ])('stores all records that %s has got while no process ran', async (_, change) => {
    const stage = await startAndStop();
    change(stage);
    await pass(MINUTE_MS);
    await start(stage, now());
    expect(stage.records).toHaveLength(100);
  });

  it('does not pass its first time on to another topic of the destination', async () => {
    const stage = await startAndStop();
    recreate(stage, 100);
    await pass(MINUTE_MS);
    const copy = await start(stage, { ...now(), topic: 'refunds' });
    expect([copy.status[0]?.nextOffset, stage.records]).toEqual([100n, []]);
  });
});
