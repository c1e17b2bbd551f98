/**
 * Measures how long the oldest entry of a backlog has waited. It needs only the sizes that the source reports, and the number of
 * entries that were replicated in between. So it also works for entries that were never read, and needs no clock of a producer.
 */

export interface BacklogFigures {
  /** The time since the oldest waiting entry was first seen in the backlog, in milliseconds; 0 if none waits. */
  readonly waitedMs: number;
  /** For how long entries have waited while none was replicated, in milliseconds. */
  readonly stillMs: number;
  /** All entries that were stored more than this time ago are replicated. Undefined until that is known for some time. */
  readonly completeAgoMs: number | undefined;
}

/** The entries that the source had at one time, and that are not all replicated yet. */
interface Sample {
  /** When the oldest of them was first reported. */
  readonly seenAtMs: number;
  /** When the source was asked. Entries that it stored later may be missing in its answer. */
  readonly askedAtMs: number;
  /** The count of replicated entries at which all of them are replicated. */
  readonly target: number;
}

const MAX_SAMPLES = 256;

/** All times come from one monotonic clock. */
export class BacklogAge {
  /** In ascending order of time and of target. */
  private samples: Sample[] = [];
  private completeBeforeMs: number | undefined;
  private replicated = 0;
  private movedAtMs = Number.NEGATIVE_INFINITY;

  /** Takes an answer of the source. `replicated` is the count of replicated entries now; it never decreases. */
  measured(backlog: number, replicated: number, askedAtMs: number, nowMs: number): void {
    this.advance(replicated, nowMs);
    const target = replicated + backlog;
    let seenAtMs = nowMs;
    for (let last = this.samples.at(-1); last !== undefined && last.target >= target; last = this.samples.at(-1)) {
      seenAtMs = last.seenAtMs;
      this.samples.pop();
    }
    this.samples.push({ seenAtMs, askedAtMs, target });
    if (this.samples.length > MAX_SAMPLES) this.thin();
    this.advance(replicated, nowMs);
  }

  /** Call this for entries that will count as replicated, although the answers so far may have left them out. */
  addUncounted(entries: number): void {
    this.samples = this.samples.map((sample) => ({ ...sample, target: sample.target + entries }));
  }

  figures(replicated: number, nowMs: number): BacklogFigures {
    this.advance(replicated, nowMs);
    const { seenAtMs = nowMs } = this.samples[0] ?? {};
    return {
      waitedMs: nowMs - seenAtMs,
      stillMs: nowMs - Math.max(seenAtMs, this.movedAtMs),
      completeAgoMs: this.completeBeforeMs === undefined ? undefined : nowMs - this.completeBeforeMs,
    };
  }

  private advance(replicated: number, nowMs: number): void {
    if (replicated > this.replicated) this.movedAtMs = nowMs;
    this.replicated = replicated;
    for (let first = this.samples[0]; first !== undefined && first.target <= replicated; first = this.samples[0]) {
      this.completeBeforeMs = first.askedAtMs;
      this.samples.shift();
    }
  }

  /** Merges the two neighbours that span the shortest time. That can only make the measured age greater. */
  private thin(): void {
    const { samples } = this;
    const spans = samples.map(({ seenAtMs }, i) => (samples[i + 1]?.askedAtMs ?? Number.POSITIVE_INFINITY) - seenAtMs);
    const index = spans.indexOf(Math.min(...spans));
    const [first, second] = samples.slice(index);
    if (first && second) samples.splice(index, 2, { ...second, seenAtMs: first.seenAtMs });
  }
}
