/** The decisions of the HTTPS sender about its folder: room for records, and consent to another topic. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { OUTBOX } from '../../../src/https-sender/runtime/outbox.js';
import { TopicConsent } from '../../../src/https-sender/runtime/topic-consent.js';
import { openSenderStore } from '../../../src/https-sender/store/index.js';
import { Room } from '../../../src/platform/lmdb-folder/room.js';

it('the file keeps its data, and has spare room after a commit that is larger than the spare room', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-room-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'data.mdb');
  const pages = 'x'.repeat(2 * 4_096);
  writeFileSync(file, pages);
  await new Room(folder, () => ({ pageBytes: 4_096, usedPages: 2 })).make([1_000_000, 1_000_000]);
  const bytes = readFileSync(file);
  expect(bytes.toString('latin1', 0, pages.length)).toBe(pages);
  expect(bytes.length).toBeGreaterThan(2_300_000);
});

it('consent to another topic holds after a restart', async () => {
  const store = await openSenderStore();
  await store.topics.create(OUTBOX);
  await TopicConsent.open(store, 'orders');
  await store.topics.append(OUTBOX, 0, { payload: 'order' });
  const consent = await TopicConsent.open(store, 'bills');
  expect(consent.isBlocking).toBe(true);
  await consent.give();
  expect((await TopicConsent.open(store, 'bills')).question).toBeUndefined();
});
