import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { Budget, type Share } from '../../../src/forwarding/core/flow/budget.js';

const LIMIT = 12_000;
const join = (budget: Budget) => budget.join(() => undefined);
const eventsOf = (...kinds: string[]) =>
  fc.array(fc.tuple(fc.constantFrom(...kinds), fc.nat()), { maxLength: 200, size: 'max' });

/** A reader that fills each grant. */
function act(budget: Budget, share: Share, kind: string) {
  if (kind === 'tick') budget.tick();
  else if (kind === 'confirm') budget.hold(share, share.held >> 2);
  else if (share.grant === undefined) budget.ask(share);
  else budget.endRead(share, share.grant.bytes);
}

it('reads and grants never exceed twice the limit, while shards join, leave, and act after they have left', async () => {
  await fc.assert(
    fc.property(eventsOf('read', 'read', 'read', 'read', 'read', 'confirm', 'tick', 'join', 'leave'), (events) => {
      const budget = new Budget(LIMIT, LIMIT);
      const all = [join(budget)];
      const present = new Set(all);
      for (const [kind, choice] of events) {
        const share = all[choice % all.length] as Share;
        if (kind === 'join') present.add(all[all.push(join(budget)) - 1] as Share);
        else if (kind === 'leave' && present.delete(share)) budget.leave(share);
        else act(budget, share, kind);
        budget.assertSums();
        const used = [...present].reduce((sum, { held, grant }) => sum + held + (grant?.bytes ?? 0), 0);
        if (used > 2 * LIMIT) return false;
      }
      return true;
    }),
  );
});

it('a shard gets its equal share at once, whatever the others hold', async () => {
  await fc.assert(
    fc.property(eventsOf('read', 'read', 'read', 'confirm', 'tick'), (events) => {
      const budget = new Budget(LIMIT, LIMIT);
      const others = Array.from({ length: 5 }, () => join(budget));
      const own = join(budget);
      for (const [kind, choice] of events) act(budget, others[choice % 5] as Share, kind);
      budget.ask(own);
      expect(own.grant?.bytes).toBe(LIMIT / 6);
    }),
  );
});

it('blocked shards that join one after another hold at most twice the limit', () => {
  const budget = new Budget(LIMIT, LIMIT);
  const held = Array.from({ length: 6 }, () => {
    const share = join(budget);
    act(budget, share, 'read');
    act(budget, share, 'read');
    return share.held;
  });
  expect(held).toEqual([12_000, 6_000, 4_000, 2_000, 0, 0]);
});

it('the budget notices a sum that differs from its shares', () => {
  const budget = new Budget(LIMIT, LIMIT);
  join(budget).held = 5;
  expect(() => budget.assertSums()).toThrow(/a bug in isthmus/);
});
