/** The suites of the ports accept a host that fails a write while another one is under way, as a database without lock waits does. */
import {
  type LayoutHostSetup,
  type RegisterTest,
  testCopyStore,
  testCursorStore,
  testLayoutStore,
} from 'isthmus/testing';
import { expect, it } from 'vitest';
import { copySetup, cursorSetup, newTopic } from '../support/memory-suites.js';
import { verdictOf } from '../support/verdict.js';

class Database {
  conflicts = 0;
  private isBusy = false;
  private step = (): Promise<void> | undefined => undefined;

  readonly intercept = (step: Database['step']): void => {
    this.step = step;
  };

  exclusive<Args extends unknown[], Result>(write: (...args: Args) => Promise<Result> | Result) {
    return async (...args: Args): Promise<Result> => {
      if (this.isBusy) {
        this.conflicts++;
        throw new Error('could not obtain the lock');
      }
      this.isBusy = true;
      try {
        await this.step();
        return await write(...args);
      } finally {
        this.isBusy = false;
      }
    };
  }
}

const SUITES: Record<string, (database: Database, test: RegisterTest) => void> = {
  testCursorStore: (database, test) =>
    testCursorStore(() => {
      const inner = cursorSetup().store;
      const store = { load: () => inner.load(), write: database.exclusive(inner.write.bind(inner)) };
      return { store, reopen: () => store, intercept: database.intercept };
    }, test),
  testLayoutStore: (database, test) =>
    testLayoutStore((): LayoutHostSetup => {
      const { store, segments } = newTopic().layoutHost();
      return {
        host: { store: { ...store, commit: database.exclusive(store.commit) }, segments },
        intercept: database.intercept,
      };
    }, test),
  testCopyStore: (database, test) =>
    testCopyStore(() => {
      const { copies: inner, stored, split } = copySetup();
      const { maxEntryBytes, layouts, segment } = inner;
      const copies = { maxEntryBytes, layouts, segment, update: database.exclusive(inner.update) };
      return { copies, reopen: () => copies, stored, split: database.exclusive(split), intercept: database.intercept };
    }, test),
};

it.each(Object.entries(SUITES))('%s accepts a host that fails one of two overlapping writes', async (_, suite) => {
  const database = new Database();
  expect(await verdictOf((test) => suite(database, test))).toBe('accepted');
  expect(database.conflicts).toBeGreaterThan(0);
});
