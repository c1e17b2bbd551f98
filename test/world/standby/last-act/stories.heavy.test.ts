/** Last acts whose plans are written down. Nothing else happens in their worlds. */
import { expect, it, vi } from 'vitest';
import { EVICTION } from '../../broker/quotas.js';
import { PLAIN } from '../plain.js';
import type { Mix } from '../plan.js';
import { runWorld } from '../run.js';
import type { LastAct } from './plan.js';

vi.setConfig({ testTimeout: 120_000 });

/** Returns the events of a world to which no judge has objected. */
async function eventsOf(act: Partial<LastAct>, mix: Partial<Mix> = {}): Promise<readonly string[]> {
  const lastAct = { policy: 'producer_exception', fill: 0.85, ...act };
  const { violations, counts } = await runWorld({ seed: 25, mix: { ...PLAIN, ...mix, lastAct }, happenings: [] });
  expect(violations).toEqual([]);
  return [...counts.keys()];
}

it.each([
  ['meanwhile', 0.85],
  ['before', 0.3],
  ['advised', 0.85],
] as const)('a job keeps its backlog on a mirror that was deselected %s, at %d of the quota', async (job, fill) => {
  const events = await eventsOf({ change: 'excluded', job, fill });
  expect(events).toEqual(expect.arrayContaining([`job:deselected ${job}`, 'job:gets all its messages']));
});

it.each([
  ['audit', false, 'second:has its own state'],
  ['topics', true, 'second:shares the state'],
  ['names', false, 'second:has a mirror'],
] as const)(
  'a mirror survives a second installation for %s, with shared state: %s',
  async (work, sharesState, event) => {
    const second = { work, sharesState, comesEarly: false, goesAt: undefined };
    expect(await eventsOf({ second, consumersRest: true })).toContain(event);
  },
);

it('a deselected mirror that Pulsar keeps current survives `end`', async () => {
  const events = await eventsOf({ change: 'excluded', endsAtOnce: true }, { isReplicated: true });
  expect(events).toContain('mirror:only Pulsar keeps it');
});

it('after a switch and `end`, the former mirror fills no quota in silence', async () => {
  const events = await eventsOf({ isSwitched: true, change: 'excluded', endsAtOnce: true, fill: 1.2 });
  expect(events).toContain('end:after a switch');
});

it('the advice for an unused mirror removes it', async () => {
  expect(await eventsOf({ change: 'excluded' })).toEqual(
    expect.arrayContaining(['advice:end', 'mirror:a former one is gone']),
  );
});

it('a token that may not read the policy gives nothing up for a quota that evicts', async () => {
  const broker = { ...PLAIN.broker, hasTokens: true };
  const events = await eventsOf({ change: 'deleted', hasLeastToken: true, policy: EVICTION }, { broker });
  expect(events).toContain('least token:a quota that evicts');
});

it('each entry that a mirror gives up is counted, also after the operator has accepted a loss', async () => {
  expect(await eventsOf({ change: 'deleted', fill: 1.2 })).toEqual(
    expect.arrayContaining(['mirror:its loss is counted', 'advice:accept-loss']),
  );
});
