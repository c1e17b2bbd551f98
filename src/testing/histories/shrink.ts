/** Delta debugging: leaves out halves, quarters and finally single steps, as long as `stillFails` accepts the rest. */
export async function leaveOutSteps<Step>(
  given: readonly Step[],
  stillFails: (steps: readonly Step[]) => Promise<boolean>,
  firstSize = Math.ceil(given.length / 2),
): Promise<void> {
  let steps = given;
  for (let size = firstSize; size > 0; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let at = 0; at < steps.length;) {
      const rest = steps.toSpliced(at, size);
      if (await stillFails(rest)) steps = rest;
      else at += size;
    }
  }
}
