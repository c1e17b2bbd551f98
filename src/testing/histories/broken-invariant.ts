/** The error of a simulation that breaks an invariant. Its message begins with the name of the invariant and a colon. */
export class BrokenInvariant extends Error {
  override readonly name = 'BrokenInvariant';
}
