/** Visits the members of a changing set in turn. */

export class Rotation<Member> {
  #rest: Iterator<Member> | undefined;

  constructor(private readonly members: ReadonlySet<Member> | ReadonlyMap<Member, unknown>) {}

  /** Goes on where the last visit has stopped, and yields each member at most once. */
  *next(): Generator<Member> {
    // An iterator that is not advanced keeps each earlier table of its set in memory, with the members of that table.
    if (this.members.size === 0) this.#rest = undefined;
    for (let left = this.members.size; left > 0 && this.members.size > 0;) {
      this.#rest ??= this.members.keys();
      const step = this.#rest.next();
      if (step.done) {
        this.#rest = undefined;
        continue;
      }
      left--;
      yield step.value;
    }
  }
}
