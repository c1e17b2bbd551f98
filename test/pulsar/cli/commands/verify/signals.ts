import { onTestFinished, vi } from 'vitest';

/** Lets the process of the test survive a command that ends itself. Returns the spy of `process.kill`. */
export function watchEnd() {
  const kill = vi.spyOn(process, 'kill').mockReturnValue(true);
  const exit = vi.spyOn(process, 'exit').mockReturnValue(undefined as never);
  onTestFinished(() => {
    kill.mockRestore();
    exit.mockRestore();
  });
  return kill;
}
