/** `testBroker` on the ready store on SQLite. */
import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync, type StatementSync } from 'node:sqlite';
import type { TopicWrites } from 'isthmus/replication';
import { openSqliteStore } from 'isthmus/replication/sqlite';
import { afterAll, beforeAll } from 'vitest';
import { type Step, type TestDatabase, testReadyStore } from '../ready-store/broker-setup.js';
import { copyOnline } from './stage.js';

/** The step of each file. */
const steps = new Map<string | null, Step>();

/** Each prepared statement can fail. It cannot wait, because `node:sqlite` is synchronous. */
function failing(statement: StatementSync, file: string | null): StatementSync {
  if (statement.sourceSQL === 'ROLLBACK') return statement;
  for (const name of ['run', 'get', 'all', 'iterate'] as const) {
    const run = statement[name];
    const intercepted = (...values: unknown[]) => {
      void steps.get(file)?.();
      return Reflect.apply(run, statement, values);
    };
    Object.assign(statement, { [name]: intercepted });
  }
  return statement;
}

const { prepare } = DatabaseSync.prototype;
beforeAll(() => {
  DatabaseSync.prototype.prepare = function (this: DatabaseSync, ...args) {
    return failing(prepare.apply(this, args), this.location());
  };
});
afterAll(() => {
  DatabaseSync.prototype.prepare = prepare;
});

/** Other calls can run only between the calls of a transaction, so the test delays those. */
function delayed(topic: TopicWrites<Uint8Array>, step: Step): TopicWrites<Uint8Array> {
  const calls = Object.entries(topic).map(([name, call]) => [
    name,
    async (...args: unknown[]) => {
      await step();
      return call(...args);
    },
  ]);
  return Object.fromEntries(calls);
}

function newDatabase(): TestDatabase {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'isthmus-sqlite-broker-')));
  const file = join(folder, 'store.db');
  let backups = 0;
  return {
    async open(codec, step) {
      steps.set(file, step);
      const store = await openSqliteStore(file, { codec });
      const transaction: typeof store.transaction = (name, work) =>
        store.transaction(name, (topic) => work(delayed(topic, step)));
      return { store: { ...store, transaction }, close: store.close };
    },
    async backUp() {
      const copy = join(folder, `backup-${++backups}.db`);
      await copyOnline(file, copy);
      return () => copyOnline(copy, file);
    },
    remove() {
      steps.delete(file);
      rmSync(folder, { recursive: true });
    },
  };
}

testReadyStore(newDatabase, [3]);
