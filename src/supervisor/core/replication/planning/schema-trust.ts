/**
 * Decides when a schema version has to be translated again. A schema can be deleted, and a new one can get the same version.
 * Entries do not show that, but the new schema comes with a new producer. A translation certainly holds for the entries that were
 * read before it was requested.
 */
import type { Entry } from '../../../../modules/entry/index.js';

/** A translation is requested again after this time, in milliseconds, in case a producer has kept its name and its sequence. */
const TRUSTED_MS = 30_000;

interface Request {
  /** The index of the first entry that was read after the request. */
  end: number;
  readonly untilMs: number;
  /** The producers that are known to use the translated schema, each with its latest sequence id. */
  readonly producers: Map<string, bigint>;
}

export class SchemaTrust {
  private readonly requests = new Map<string, Request>();

  /** Call this when a translation is requested. `end` is the index of the next entry that will be read. */
  requested(version: string, end: number, nowMs: number): void {
    const before = this.requests.get(version);
    if (before !== undefined && nowMs < before.untilMs) before.end = end;
    else this.requests.set(version, { end, untilMs: nowMs + TRUSTED_MS, producers: new Map() });
  }

  /** True if the latest translation of a version applies to the entry with this index. */
  covers(version: string, index: number, { metadata }: Entry, nowMs: number): boolean {
    const request = this.requests.get(version);
    if (request === undefined) return false;
    const { producerName, sequenceId } = metadata;
    if (index >= request.end) {
      const last = request.producers.get(producerName);
      if (nowMs >= request.untilMs || last === undefined || sequenceId < last) return false;
    }
    request.producers.set(producerName, sequenceId);
    return true;
  }
}
