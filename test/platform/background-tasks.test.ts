import { expect, it, onTestFinished, vi } from 'vitest';
import { BackgroundTasks } from '../../src/platform/index.js';
import { HandClock } from '../support/hand-clock.js';

it('many tasks can wait at the same time without a warning about a memory leak', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  const clock = new HandClock();
  const tasks = new BackgroundTasks();
  for (let i = 0; i < 20; i++) tasks.run(clock.sleep(1_000, tasks.signal), () => undefined);
  await tasks.stop();
  expect(warn).not.toHaveBeenCalled();
});
