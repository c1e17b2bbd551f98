/** Judges records, sizes, memory, progress, reports and status, only by what the services have seen. */
import type { ForwardingReport } from 'isthmus/forwarding';
import type { Log, Row } from '../stage.js';
import { CHECK_EVERY_MS, LARGEST_RECORD, type Services } from './services.js';

/** The status may be one check old, and that check's answer may wait for the longest back-off. */
export const STATUS_DELAY_MS = CHECK_EVERY_MS + 6_000;

export class Judge {
  readonly problems = new Set<string>();
  /** The name of the episode under way. */
  episode = 'start';
  restoredAtMs = Number.NEGATIVE_INFINITY;
  /** The number of rows of each log at each status. */
  private readonly lengths: { atMs: number; ofLogs: number[] }[] = [];

  constructor(private readonly services: Services) {
    services.onStatus = () => this.judgeStatus();
  }

  demand(isRight: boolean, problem: string): void {
    if (!isRight) this.problems.add(`${problem} (${this.episode})`);
  }

  /** The rows of these logs that the store lacks. */
  missing(logs: readonly Log[] = this.services.stage.topic.logs): Row[] {
    const stored = new Set(this.services.stage.store.data.rows.map(({ id }) => id));
    return logs.flatMap(({ rows }) => rows.filter(({ id }) => !stored.has(id)));
  }

  hasHeard(code: ForwardingReport['code'], { source }: Log): boolean {
    return this.services.stage.reports.some((report) => report.code === code && report.source === source);
  }

  async awaitRecords(): Promise<void> {
    const { store, topic, time, pass } = this.services.stage;
    const deadlineMs = time.nowMs + 30_000;
    while (store.data.rows.length < topic.count && time.nowMs < deadlineMs) await pass(100);
    this.demand(this.missing().length === 0, 'progress: records are missing after 30 s');
  }

  /** Waits until the status has caught up too, and the last retry of an empty offer has passed. */
  async awaitRest(): Promise<void> {
    const { topic, pass, reports } = this.services.stage;
    await this.awaitRecords();
    await pass(reports.length > 0 ? STATUS_DELAY_MS : 2_500);
    for (const [i, { source, rows }] of topic.logs.entries()) {
      const confirmed = this.services.status[i]?.confirmed;
      this.demand(
        confirmed === BigInt(rows.length - 1),
        `status: ${source} has ${rows.length} rows, and confirms ${confirmed}`,
      );
    }
  }

  /** `causes` are the codes for which the episode has given a cause. */
  endEpisode(causes: readonly ForwardingReport['code'][]): void {
    const { stage, peaks, limits, rejection } = this.services;
    const { doubled, reordered } = stage.faults();
    this.demand(
      peaks.writeBytes <= limits.maxJoinedBytes + LARGEST_RECORD,
      `size: a write has ${peaks.writeBytes} bytes`,
    );
    this.demand(peaks.heldBytes <= 2 * limits.maxBytesInFlight, `memory: reads hold ${peaks.heldBytes} bytes`);
    this.demand(doubled + reordered === 0, `records: ${doubled} are duplicates, and ${reordered} out of order`);
    this.demand(rejection === undefined, `the loop rejects: ${rejection}`);
    for (const { code, message } of stage.reports.splice(0))
      this.demand(causes.includes(code), `reports: no cause for ${message}`);
  }

  private judgeStatus(): void {
    const { stage, status, has } = this.services;
    const { nowMs } = stage.time;
    this.lengths.push({ atMs: nowMs, ofLogs: stage.topic.logs.map(({ rows }) => rows.length) });
    const earlier = this.lengths.findLast(({ atMs }) => atMs < nowMs - CHECK_EVERY_MS)?.ofLogs;
    const missing = new Set(stage.store.data.rows.length < stage.topic.count ? this.missing() : []);
    for (const [i, { source, state, confirmed = -1n, last }] of status.entries()) {
      const { rows } = stage.log(i);
      const skipped =
        stage.reports.find((report) => report.code === 'skipped' && report.source === source)?.upTo ?? -1n;
      const isTrue = !rows.slice(Number(skipped) + 1, Number(confirmed) + 1).some((row) => missing.has(row));
      this.demand(
        isTrue || nowMs < this.restoredAtMs + STATUS_DELAY_MS,
        `status: ${source} confirms rows that the store lacks`,
      );
      if (last === undefined) continue;
      this.demand(confirmed <= last, `status: ${source} confirms more than its end`);
      this.demand(has.lastPosition || state === 'ended', `status: ${source} shows an end that nobody has told it`);
      this.demand(last >= (earlier?.[i] ?? 0) - 1 && last < rows.length, `status: ${source} shows a wrong end`);
    }
  }
}
