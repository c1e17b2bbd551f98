/** A store that drops an optional field passes the suite, so the suite must say what the store drops. */
import { type CursorRecord, formatCursor, parseCursor } from 'isthmus';
import { testCursorStore } from 'isthmus/testing';
import { expect, it } from 'vitest';
import { cursorSetup } from '../support/memory-suites.js';

async function notesOn(kept: (record: CursorRecord) => CursorRecord): Promise<readonly string[]> {
  const notes: string[] = [];
  const runs: (() => unknown)[] = [];
  const setup = () => {
    const { store, ...rest } = cursorSetup();
    const write: typeof store.write = (changes) =>
      store.write(new Map(Array.from(changes, ([id, record]) => [id, record && kept(record)])));
    return { ...rest, store: { ...store, write } };
  };
  testCursorStore(setup, (title, test) => {
    if (title.includes('optional fields')) runs.push(() => test({ skip: (note: string) => notes.push(note) }));
  });
  expect(runs).toHaveLength(1);
  await runs[0]?.();
  return notes;
}

it('the suite has no remark on a store that keeps every field', async () => {
  expect(await notesOn((record) => record)).toEqual([]);
});

it('the suite has no remark on a store that uses `formatCursor` and `parseCursor`', async () => {
  expect(await notesOn((record) => parseCursor(JSON.parse(JSON.stringify(formatCursor(record)))))).toEqual([]);
});

it.each(['floors', 'lastRead', 'copyRun'])('the suite names the field %s if a store drops it', async (field) => {
  const notes = await notesOn((record) => ({ ...record, [field]: undefined }));
  expect(notes).toEqual([expect.stringContaining(`the store leaves out ${field};`)]);
});
