/** Keeps members in the order of their times. A change costs one step for each member with a later time, so times should be recent. */

interface Entry<Member> {
  readonly member: Member;
  readonly atMs: number;
}

interface Link<Member> extends Entry<Member> {
  older: Link<Member> | undefined;
  newer: Link<Member> | undefined;
}

export class ByAge<Member> {
  readonly #links = new Map<Member, Link<Member>>();
  #oldest: Link<Member> | undefined;
  #newest: Link<Member> | undefined;

  get oldest(): Entry<Member> | undefined {
    return this.#oldest;
  }

  get size(): number {
    return this.#links.size;
  }

  timeOf(member: Member): number | undefined {
    return this.#links.get(member)?.atMs;
  }

  /** The member comes after the others with the same time. */
  set(member: Member, atMs: number): void {
    this.delete(member);
    let older = this.#newest;
    while (older !== undefined && older.atMs > atMs) older = older.older;
    const newer = older === undefined ? this.#oldest : older.newer;
    const link = { member, atMs, older, newer };
    this.#links.set(member, link);
    this.#connect(older, link);
    this.#connect(link, newer);
  }

  /** Does nothing for a missing member, or for one whose time is not earlier. */
  advance(member: Member, atMs: number): void {
    if (atMs > (this.timeOf(member) ?? atMs)) this.set(member, atMs);
  }

  delete(member: Member): void {
    const link = this.#links.get(member);
    if (link === undefined) return;
    this.#links.delete(member);
    this.#connect(link.older, link.newer);
  }

  /** The oldest first. The caller may delete the member that it has just got, and must change nothing else. */
  *[Symbol.iterator](): Generator<Entry<Member>> {
    for (let link = this.#oldest; link !== undefined; link = link.newer) yield link;
  }

  #connect(older: Link<Member> | undefined, newer: Link<Member> | undefined): void {
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
  }
}
