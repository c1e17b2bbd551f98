/** Messages that need many seconds on their link. */
import { expect, it } from 'vitest';
import { onLink } from './link-table.js';

const sum = (sizes: readonly number[]) => sizes.reduce((total, size) => total + size, 0);

it.each([
  { bytes: 2_000_000, megabits: 1, isShared: true },
  { bytes: 3_000_000, megabits: 1, isShared: true },
  { bytes: 4_000_000, megabits: 4, isShared: true },
  // The probe that follows this request waits for it.
  { bytes: 6_000_000, megabits: 1, isShared: false },
])('a message of $bytes bytes crosses $megabits Mbit/s once, at the speed of the link', async (row) => {
  const { bytes, megabits, isShared } = row;
  const stage = onLink({ tripMs: 20, megabits, isShared });
  stage.produce('files', 10);
  stage.start();
  await stage.pass(1_000);
  stage.produce('files', bytes);
  stage.produce('files', 10);
  await stage.pass(bytes / (megabits * 125) + 500);
  expect(stage.counts.sentBytes).toBeLessThan(1.01 * bytes);
  stage.expectCopied(['files']);
});

it('a large message crosses a narrow link once, whichever sizes have come before it', async () => {
  const stage = onLink({ tripMs: 20, megabits: 1, isShared: true });
  const sizes = [20_000, ...new Array<number>(9).fill(1_000_000), 20_000, 10, 2_000_000];
  stage.start();
  for (const bytes of sizes) {
    stage.produce('files', bytes);
    await stage.pass(Math.ceil(bytes / 125) + 1_000);
  }
  expect(stage.counts.sentBytes).toBe(sum(sizes));
  stage.expectCopied(['files']);
});

it('the messages of other topics wait for a large message without a retry', async () => {
  const stage = onLink({ tripMs: 20, megabits: 1 });
  for (const topic of ['files', 'mail', 'idle']) stage.produce(topic, 10);
  stage.start();
  await stage.pass(8_000);
  stage.produce('files', 3_000_000);
  for (let second = 0; second < 25; second++) {
    stage.produce('mail', 10);
    await stage.pass(1_000);
  }
  expect(stage.counts.sentBytes).toBe(3_000_000 + 28 * 10);
  stage.expectCopied(['files', 'mail']);
});
