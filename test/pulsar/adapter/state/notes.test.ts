import { expect, it } from 'vitest';
import { StateNotes } from '../../../../src/pulsar/adapter/state/notes.js';

it('a note that has waited for the state topic does not replace a later one', async () => {
  const synced = Promise.withResolvers<void>();
  const appended: object[] = [];
  const log = {
    isFollowing: false,
    sync: () => synced.promise,
    append: async (_key: string, value: object) => void appended.push(value),
  };
  const notes = new StateNotes('orders', log as never, { store: () => ({}) } as never, {} as never);
  const note = { segmentId: 1, session: 7, createdAtMs: 0 };
  const first = notes.write(note);
  log.isFollowing = true;
  await notes.write({ ...note, last: { ledgerId: 12n, entryId: 2n } });
  synced.resolve();
  await expect(first).rejects.toThrow('a later note of segment 1 was written first');
  expect(appended).toEqual([expect.objectContaining({ last: expect.anything() })]);
});
