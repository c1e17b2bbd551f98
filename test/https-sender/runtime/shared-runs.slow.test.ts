/** Tests how concurrent callers share the runs of a slow job. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { type RunLimits, SharedRuns } from '../../../src/https-sender/runtime/shared-runs.js';

const MEMBER = { paceMs: 0, maxRunning: 2 };
const LEADER = { paceMs: 10_000, maxRunning: Number.POSITIVE_INFINITY };

/** Test fixture: fake jobs that keep running until the test completes them. */
class Jobs {
  nowMs = 0;
  readonly answers: string[] = [];
  readonly begun: string[] = [];
  private readonly open: { subject: string; end: (error?: Error) => void }[] = [];
  private readonly runs: SharedRuns<number>;

  constructor(limits: RunLimits) {
    const clock = { now: () => this.nowMs, sleep: () => Promise.resolve() };
    this.runs = new SharedRuns(limits, clock, (subject) => {
      const number = this.begun.push(subject);
      return new Promise((resolve, reject) => {
        this.open.push({ subject, end: (error) => (error === undefined ? resolve(number) : reject(error)) });
      });
    });
  }

  async ask(caller: string, subject = 'orders'): Promise<void> {
    void this.runs.ask(subject).then((result) => {
      const { type } = result;
      this.answers.push(
        `${caller} ${type === 'answer' ? result.answer : type === 'paced' ? result.retryAfterMs : type}`,
      );
    });
    await settle();
  }

  async end(subject = 'orders', error?: Error): Promise<void> {
    const at = this.open.findIndex((run) => run.subject === subject);
    if (at >= 0) this.open.splice(at, 1)[0]?.end(error);
    await settle();
  }
}

async function settle(): Promise<void> {
  for (let turn = 0; turn < 10; turn++) await undefined;
}

it('runs of a shared job start at least 10 s apart, unless callers are already waiting when a run ends', async () => {
  const jobs = new Jobs(LEADER);
  await jobs.ask('a');
  jobs.nowMs = 100;
  await jobs.ask('b');
  await jobs.ask('c');
  await jobs.end();
  await jobs.end();
  jobs.nowMs = 4_100;
  await jobs.ask('d');
  jobs.nowMs = 10_100;
  await jobs.ask('e');
  await jobs.end();
  expect(jobs.answers).toEqual(['a 1', 'b 2', 'c 2', 'd 6000', 'e 3']);
});

it('after a shared job fails, it can be rerun without waiting for the minimum interval between runs', async () => {
  const jobs = new Jobs(LEADER);
  await jobs.ask('a');
  await jobs.end('orders', new Error('no leader'));
  await jobs.ask('b');
  await jobs.end();
  expect(jobs.answers).toEqual(['a failed', 'b 2']);
});

it('callers of a shared job never get the result of a run that started before their call, and at most two jobs run at once', async () => {
  const step = fc.record({ subject: fc.constantFrom('a', 'b', 'c'), isEnd: fc.boolean() });
  const property = fc.asyncProperty(fc.array(step, { maxLength: 40 }), async (steps) => {
    const jobs = new Jobs(MEMBER);
    let [asked, ended] = [0, 0];
    for (const { subject, isEnd } of steps) {
      if (!isEnd) await jobs.ask(`${jobs.begun.length} ${++asked}`, subject);
      else await jobs.end(subject);
      if (isEnd) ended++;
      expect(jobs.begun.length).toBeLessThanOrEqual(ended + 2);
    }
    for (let round = 0; round < 4; round++) for (const subject of ['a', 'b', 'c']) await jobs.end(subject);
    expect(jobs.answers).toHaveLength(asked);
    for (const answer of jobs.answers) {
      const [begunBefore, , run] = answer.split(' ').map(Number);
      expect(run).toBeGreaterThan(begunBefore ?? 0);
    }
  });
  await fc.assert(property, { seed: 4, numRuns: 300 });
});
