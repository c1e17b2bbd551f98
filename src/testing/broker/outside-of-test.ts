/** `node:test` keeps a record of each promise that descends from a test, and a search makes millions of promises. */

/** Call it before the test begins. The first call of the result runs `work` in the context of this call. */
export function outsideOfTest(work: () => Promise<void>): () => Promise<void> {
  let begin: (() => void) | undefined;
  const ended = new Promise<void>((resolve) => {
    begin = resolve;
  }).then(work);
  return () => {
    // A runner can repeat a test.
    if (begin === undefined) return work();
    begin();
    begin = undefined;
    return ended;
  };
}
