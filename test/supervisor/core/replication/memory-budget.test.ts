import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { MemoryAccount, MemoryBudget, ReadAllowance } from '../../../../src/supervisor/core/replication/index.js';

const BYTES = 100_000_000;
const accountsOf = (count: number) => Array.from({ length: count }, () => new MemoryAccount());
const entriesOf = (count: number, length: number) =>
  Array.from({ length: count }, (_, i) => ({
    position: { ledgerId: 1n, entryId: BigInt(i) },
    bytes: new Uint8Array(length),
  }));

/** For 10 s, each account passes on half of what it holds every 50 ms, and takes all that it may. */
function keepBusy(budget: MemoryBudget, accounts: readonly MemoryAccount[], fromMs: number): number[] {
  for (let nowMs = fromMs; nowMs < fromMs + 10_000; nowMs += 50) {
    for (const account of accounts) {
      budget.hold(account, account.held >> 1, nowMs);
      budget.hold(account, Math.max(1_000, account.held, budget.limit(account, nowMs)), nowMs);
    }
  }
  return accounts.map(({ held }) => held / BYTES);
}

it('accounts that keep to their limits never hold more than the budget together, and return all of it', async () => {
  const step = fc.tuple(
    fc.nat(4),
    fc.constantFrom('fill', 'fill', 'pass', 'reserve', 'clear'),
    fc.constantFrom(0, 10, 3_000),
  );
  await fc.assert(
    fc.property(fc.array(step, { size: 'large' }), (steps) => {
      const budget = new MemoryBudget(BYTES);
      const accounts = accountsOf(5);
      let nowMs = 0;
      for (const [index, act, ms] of steps) {
        const account = accounts[index] as MemoryAccount;
        nowMs += ms;
        if (act === 'fill') budget.hold(account, Math.max(account.held, budget.limit(account, nowMs)), nowMs);
        else if (act === 'pass') budget.hold(account, 0, nowMs);
        else if (act === 'reserve') budget.reserve(account, BYTES, nowMs);
        else budget.clear(account);
        if (budget.heldBytes > budget.borrowedBytes || budget.borrowedBytes > BYTES) return false;
      }
      for (const account of accounts) budget.clear(account);
      return budget.heldBytes === 0 && budget.borrowedBytes === 0;
    }),
  );
});

it('a busy account gets most of the budget, and shares it equally with later ones', () => {
  const budget = new MemoryBudget(BYTES);
  const accounts = accountsOf(4);
  expect(keepBusy(budget, accounts.slice(0, 1), 0)[0]).toBeGreaterThan(0.75);
  for (const share of keepBusy(budget, accounts, 10_000)) expect(share).toBeCloseTo(0.21, 2);
});

it('accounts that get stuck at full speed leave a part of the budget to others, and are recalled', () => {
  const budget = new MemoryBudget(BYTES);
  const stuck = accountsOf(20);
  const other = new MemoryAccount();
  keepBusy(budget, stuck, 0);
  expect(keepBusy(budget, [other], 10_000)[0]).toBeGreaterThan(0.09);
  expect([...stuck, other].filter((account) => budget.isRecalled(account, 20_000))).toEqual(stuck);
});

it('thousands of accounts that never pass their first entry on leave a part of the budget to others', () => {
  const budget = new MemoryBudget(BYTES);
  for (const account of accountsOf(5_000)) budget.hold(account, 5_000_000, 0);
  expect(keepBusy(budget, accountsOf(1), 0)[0]).toBeGreaterThan(0.18);
});

it('an entry that is larger than the whole budget passes, and the next read waits for it', () => {
  const allowance = new ReadAllowance(new MemoryBudget(1_000));
  expect(allowance.next(0)).toEqual({ maxEntries: 1, maxBytes: 1 });
  expect(allowance.admit(entriesOf(1, 5_000), 0).count).toBe(1);
  expect(allowance.next(0)).toBeUndefined();
  allowance.hold(0, 1);
  expect(allowance.next(1)).toBeDefined();
});

it('a read that outlasts its reservation keeps only the entries that still fit', () => {
  const budget = new MemoryBudget(BYTES);
  const allowance = new ReadAllowance(budget);
  const entries = entriesOf(20, 30_000);
  allowance.admit(entries, 0);
  allowance.hold(0, 0);
  expect(allowance.next(0)?.maxEntries).toBeGreaterThan(20);
  keepBusy(budget, accountsOf(10), 0);
  expect(allowance.admit(entries, 10_000).count).toBe(1);
});
