/** Samples the status and the metrics of all processes during a fault run. */
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { IsthmusProcess } from './isthmus-process.js';
import { type Claims, claimsOfMetrics, claimsOfStatus, joinMetrics, type Sample } from './samples.js';

const INTERVAL_MS = 8_000;

export class Sampler {
  readonly samples: Sample[] = [];
  /** The last sample of each source. */
  readonly latest = new Map<string, Sample>();

  constructor(private readonly folder: string) {}

  /** A round does not wait for the one before it, so that a process that hangs does not hide the others. */
  async follow(processes: readonly IsthmusProcess[], signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await sleep(INTERVAL_MS)) void this.round(processes, signal);
  }

  private async round(processes: readonly IsthmusProcess[], signal: AbortSignal): Promise<void> {
    const take = async (
      process: IsthmusProcess,
      what: string,
      path: string,
      parse: (text: string) => Claims | undefined,
    ) => {
      const askedMs = Date.now();
      const text = await process.get(path);
      const answeredMs = Date.now();
      const claims = text === undefined ? undefined : parse(text);
      if (claims === undefined || signal.aborted) return [];
      return this.keep({ source: `${what} beside ${process.name}`, askedMs, answeredMs, ...claims });
    };
    for (const process of processes) void take(process, 'the status', 'status.json', claimsOfStatus);
    const scrapes = await Promise.all(processes.map((one) => take(one, 'the metrics', 'metrics', claimsOfMetrics)));
    // A process that does not answer raises the alert of Prometheus itself.
    const answers = scrapes.flat();
    if (answers.length === processes.length && !signal.aborted) this.keep(joinMetrics(answers));
  }

  private keep(sample: Sample): Sample {
    this.samples.push(sample);
    this.latest.set(sample.source, sample);
    appendFileSync(join(this.folder, 'samples.jsonl'), `${JSON.stringify(sample)}\n`);
    return sample;
  }
}
