/** The histories of `testBroker` for a store with `keepsTags`: they pass correct stores, and find bugs that only they can reach. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { messageOf } from '../../src/modules/errors.js';
import type { Step } from '../../src/testing/broker/history.js';
import { searchOn } from '../../src/testing/broker/search.js';
import { cases, sampleOf } from '../support/cases.js';
import { type Reading, type TagBug, taggedSetup } from './brokers/tagged.js';
import { verdictOn } from './brokers/verdict.js';

/** Returns the line with what was not checked. */
async function expectAccepted(variant: TagBug, seeds = 1): Promise<string> {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  expect(await verdictOn(taggedSetup(variant), { seeds })).toBe('accepted');
  return warn.mock.calls.join();
}

describe('a correct store', () => {
  it('passes with all hooks, and no duty of the tags stays unchecked', async () => {
    expect(await expectAccepted({}, cases(8))).not.toMatch(/keepsTags|reader|shiftClock/);
  });

  it('passes without keepsTags, and that duty is named', async () => {
    expect(await expectAccepted({ keepsTags: false })).toMatch(/a lost cluster \(needs `keepsTags`\)$/);
  });

  it('passes without the hooks for tags, and both are named', async () => {
    const line = await expectAccepted({ without: ['reader', 'shiftClock'] });
    expect(line).toMatch(/\(needs `reader`\).*\(needs `shiftClock`\)$/);
  });

  it.each(
    sampleOf<[string, TagBug]>([
      ['cannot create a topic for a peer', { without: ['createTopic'] }],
      ['cannot change its layout', { without: ['saveLayout'] }],
      ['returns an empty tag as no tag', { reads: (row) => ({ ...row, tag: row.tag || undefined }) }],
    ]),
  )('passes if it %s', async (_, variant) => {
    expect(await expectAccepted(variant)).not.toContain('keepsTags');
  });
});

describe('a bug that the first checks cannot reach', () => {
  const step = { cluster: 'east', peer: 'west', pause: 'usual' } as const;
  const write: Step = { ...step, type: 'write', keys: ['anna'], times: 3 };

  /** Runs one history, without the time for shrinking it. The receiver checks a tag in its transaction, so the bug is in the other reads. */
  async function failureIn(tagOf: (tag: string, reading: Reading) => string, steps: readonly Step[]): Promise<string> {
    let isPlanted = false;
    const setup = taggedSetup({
      reads: (row, reading) =>
        isPlanted && row.tag && reading.path === 'topic' ? { ...row, tag: tagOf(row.tag, reading) } : row,
    });
    const { search } = await searchOn(async (cluster) => ({ patienceMs: 0, ...(await setup(cluster)) }));
    expect(await search.failureOf({ steps }, true)).toBeUndefined();
    isPlanted = true;
    return messageOf((await search.failureOf({ steps }, true))?.error);
  }

  it('is found by the moving consumer, if retention drops the tags', async () => {
    const bug = (tag: string, { expiries }: Reading) => (expiries > 0 ? '' : tag);
    const steps: Step[] = [{ ...step, type: 'expire', cluster: 'west' }, write, { ...step, type: 'readTopic' }];
    expect(await failureIn(bug, steps)).toMatch(/^tokens: .* meets a copy without a tag on west/);
  });

  it('is found by the moving consumer, if the tags name another origin', async () => {
    const bug = (tag: string) => tag.replace('east', 'south');
    const steps: Step[] = [write, { ...step, type: 'readTopic' }];
    expect(await failureIn(bug, steps)).toMatch(/^tokens: .* gets message 1 .* on west for the second time/);
  });

  it.each([
    ['past', '1.0', /^tokens: .* is told on east of a gap .* although no batch is deleted/],
    ['future', 'zzzzzzzzz.0', /^tokens: .* ends on east without message \d .* told of no gap/],
  ])('is found by the moving consumer, if the tags name a position in the %s', async (_, position, failure) => {
    const bug = (tag: string) => tag.replace(/,,.*/, `,,${position},`);
    const onWest: Step = { ...write, cluster: 'west' };
    const steps: Step[] = [onWest, { ...step, type: 'readTopic' }, onWest];
    expect(await failureIn(bug, steps)).toMatch(failure);
  });

  it('is found after the loss of a cluster, if a survivor cannot pass on its copies', async () => {
    const bug = () => '';
    const steps: Step[] = [write, { ...step, type: 'cut' }, write, { ...step, type: 'lose' }];
    expect(await failureIn(bug, steps)).toMatch(
      /^progress: `sendCopiesOf\("east"\)` from north to west is not complete/,
    );
  });
});
