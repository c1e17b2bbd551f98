/**
 * The continuous audit of one direction. One process compares, and stores its progress after each comparison. The other processes
 * read that progress, so that all show the same. The audit keeps entries from being deleted only if its ports have `keep`.
 */

import type { Codecs } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import { Notifier, orAborted, orUndefined, sharedAbortController } from '../../../platform/index.js';
import { type AuditProgress, type FoundDifferences, formatAuditProgress } from '../../core/comparison/index.js';
import type { DirectionAudit } from '../../core/health/index.js';
import type { AuditStore, Clock, Random } from '../../ports/index.js';
import { SharedLimit } from '../shared-limit.js';
import { timeOfDay } from './compare.js';
import { changeFindings, loadProgress, openFindings, recentDifferences } from './findings.js';
import { untilAllowed } from './reader.js';
import { auditRound, type Round, type RoundPorts } from './round.js';

export interface AuditSettings {
  /** The pause between two comparisons, in milliseconds. */
  readonly intervalMs: number;
  /** How much the audit reads from both clusters together. */
  readonly bytesPerSecond: number;
  /** The message TTL of the topic, in milliseconds; 0 if it has none. */
  readonly ttlMs: number;
}

export interface KeepingPorts extends RoundPorts {
  readonly store: AuditStore;
  /** Called before each comparison. Makes both clusters keep their new entries, if they do not do that yet. */
  readonly hold?: () => Promise<void>;
  /** Called with each stored progress. Lets both clusters delete what it no longer needs, and nothing else. */
  readonly keep?: (progress: AuditProgress, isCut: boolean) => Promise<void>;
  /** Asked only if a comparison finds duplicates. True if the brokers store some in ordinary operation. */
  readonly allowsDuplicates?: () => Promise<boolean>;
}

export interface AuditorOptions {
  /** Called before each comparison. If it rejects, the audit reports a failure. */
  readonly ports: (signal: AbortSignal) => Promise<KeepingPorts>;
  /** Lets an idle topic do without the ports. The fingerprint changes with each new entry or ledger on both clusters. */
  readonly idle?: { readonly store: AuditStore; fingerprint(): Promise<string> };
  /** True while this process is the one that compares. */
  readonly isResponsible: () => boolean;
  readonly codecs: () => Promise<Codecs>;
  readonly clock: Clock;
  readonly random: Random;
  /** The most source entries in one comparison. Default: 2,000,000, which need about 30 MB. */
  readonly maxEntries?: number;
}

export type AuditState = Omit<DirectionAudit, 'topic' | 'from' | 'to'>;

/** The audit is behind if its latest complete comparison began this long ago, and two intervals more. */
const BEHIND_MS = 10 * 60_000;

/** The destination's entries are released by the comparison after the one that has read them. */
const ROUNDS_TO_REST = 2;
/** A direction whose source only receives copies has nothing to lose. It pauses for more intervals, up to this time. */
const RECEIVING = { intervals: 3, maxMs: 90_000 };

export class Auditor {
  private progress: AuditProgress | undefined;
  private failure: string | undefined;
  /** True while the comparison waits for the replicator. */
  private isWaiting = false;
  /** The cursors at which the last comparison has stopped, and the progress that it has stored. */
  private stalled: { readonly stall: Round['stalled']; readonly after: string } | undefined;
  /** The number of complete comparisons in a row that began with this fingerprint. */
  private unchanged: { readonly fingerprint: string; readonly rounds: number } | undefined;
  /** What the last comparison has read. Only set for a direction that can rest. */
  private entries: Round['entries'];
  private isUrgent = false;
  private readonly urged = new Notifier();
  private readonly startedAtMs: number;
  private readonly limit: SharedLimit;
  private readonly stopping = sharedAbortController();

  /** Starts at once. */
  constructor(
    private readonly options: AuditorOptions,
    private settings: AuditSettings,
  ) {
    this.limit = new SharedLimit({ bytesPerSecond: settings.bytesPerSecond }, options.clock);
    this.startedAtMs = timeOfDay(options.clock);
    void this.run();
  }

  change(settings: AuditSettings): void {
    this.settings = settings;
    this.limit.configure({ bytesPerSecond: settings.bytesPerSecond });
  }

  /** Compares now what is replicated, because a quota is filling. */
  hurry(): void {
    this.isUrgent = true;
    this.urged.wake();
  }

  /** Gives up the current comparison. The next auditor repeats it. */
  stop(): void {
    this.stopping.abort();
  }

  state(): AuditState {
    const { progress } = this;
    const failure = this.failure ?? this.whyBehind();
    return {
      ...(progress && { compared: progress.compared, notCompared: progress.notCompared }),
      ...(progress && {
        verifiedSinceMs: Math.min(progress.sinceMs, progress.upToMs),
        verifiedUpToMs: progress.upToMs,
      }),
      ...(progress?.duplicates && { duplicates: progress.duplicates }),
      ...(progress && openFindings(progress, timeOfDay(this.options.clock))),
      ...(failure === undefined ? {} : { failure }),
    };
  }

  private whyBehind(): string | undefined {
    const { clock, isResponsible } = this.options;
    const ageMs = timeOfDay(clock) - Math.max(this.startedAtMs, this.progress?.upToMs ?? 0);
    if (ageMs <= BEHIND_MS + 2 * this.settings.intervalMs) return undefined;
    const behind = `the audit is more than ${BEHIND_MS / 60_000} minutes behind`;
    if (!isResponsible()) return `${behind}; the process that leads the source cluster has to run it`;
    return `${behind}, because ${this.isWaiting || this.stalled ? 'it waits for the replicator' : 'it reads too slowly: raise auditBytesPerSecond'}`;
  }

  private async run(): Promise<void> {
    const { clock, random } = this.options;
    const { signal } = this.stopping;
    const pause = (ms: number) => this.urged.changedWithin(clock, ms, signal).catch(() => undefined);
    void this.showStored();
    // Spread the comparisons of many topics over the interval.
    await pause(random.next() * this.settings.intervalMs);
    while (!signal.aborted) {
      try {
        const hasMore = await orAborted(this.compareOnce(signal), signal);
        this.failure = undefined;
        if (hasMore) continue;
      } catch (error) {
        this.failure = messageOf(error);
      }
      this.isUrgent = false;
      const { intervalMs } = this.settings;
      const longerMs = this.entries === 'others' ? Math.min(RECEIVING.intervals * intervalMs, RECEIVING.maxMs) : 0;
      await pause(Math.max(intervalMs, longerMs));
    }
  }

  /** A restart must not hide the findings until the first comparison. That comparison reports a failure to read them. */
  private async showStored(): Promise<void> {
    const { idle } = this.options;
    const stored = idle && (await orUndefined(() => loadProgress(idle.store)));
    this.progress ??= stored;
  }

  /** Returns true if the source has more entries to compare. */
  private async compareOnce(signal: AbortSignal): Promise<boolean> {
    const { clock, isResponsible, idle } = this.options;
    const { unchanged, entries } = this;
    this.unchanged = undefined;
    this.entries = undefined;
    const known = idle && (await loadProgress(idle.store));
    this.progress = known ?? this.progress;
    if (known !== undefined && !isResponsible()) return false;
    const atMs = timeOfDay(clock);
    // The entries of a gap that a command has closed must be released.
    const fingerprint = known && !entries ? `${await idle?.fingerprint()} ${known.gaps?.length ?? 0}` : undefined;
    const rounds = unchanged !== undefined && unchanged.fingerprint === fingerprint ? unchanged.rounds : 0;
    let round: Round | undefined;
    if (idle !== undefined && known !== undefined && rounds >= ROUNDS_TO_REST) {
      const progress = { ...known, upToMs: Math.max(known.upToMs, atMs) };
      round = await this.save(idle.store, known, { progress, isCut: false }, signal);
    } else round = await this.compare(signal);
    if (fingerprint !== undefined && round?.isCut === false) this.unchanged = { fingerprint, rounds: rounds + 1 };
    this.entries = idle && round?.entries;
    return round?.isCut === true && round.stalled === undefined;
  }

  /** Returns the comparison if its progress is stored. */
  private async compare(signal: AbortSignal): Promise<Round | undefined> {
    const { clock, isResponsible, maxEntries = 2_000_000 } = this.options;
    const ports = await this.options.ports(signal);
    const before = await loadProgress(ports.store);
    this.progress = before;
    // Another process can have compared meanwhile.
    const stalled = this.stalled?.after === placesOf(before) ? this.stalled?.stall : undefined;
    if (!isResponsible()) return undefined;
    await ports.hold?.();
    const round = await auditRound(ports, before, {
      ...{ clock, signal, maxEntries, stalled, codecs: await this.options.codecs(), ttlMs: this.settings.ttlMs },
      intervalMs: this.settings.intervalMs,
      pace: (entries) => untilAllowed(this.limit, entries, signal),
      isWanted: isResponsible,
      isUrgent: () => this.isUrgent,
      onStep: ({ step }) => {
        this.isWaiting = step === 'replication';
        if (this.isWaiting) this.failure = undefined;
      },
    });
    const saved = round && (await this.save(ports.store, before, await withDuplicates(round, before, ports), signal));
    this.stalled = saved?.stalled && { stall: saved.stalled, after: placesOf(saved.progress) };
    if (saved !== undefined) await ports.keep?.(saved.progress, saved.isCut);
    return saved;
  }

  private async save(store: AuditStore, before: AuditProgress | undefined, round: Round, signal: AbortSignal) {
    // Load again: an operator may have repaired the topic, or another process may have compared the same entries.
    const stored = await loadProgress(store);
    if (signal.aborted || !this.options.isResponsible() || placesOf(stored) !== placesOf(before)) return undefined;
    const progress = { ...round.progress, differences: this.withFound(stored?.differences, round) };
    await store.save(formatAuditProgress(progress));
    this.progress = progress;
    return round;
  }

  private withFound(stored: FoundDifferences | undefined, { found, withdraws }: Round): FoundDifferences | undefined {
    const earlier = withdraws ? undefined : recentDifferences(stored, timeOfDay(this.options.clock));
    if (found === undefined) return earlier;
    const sum = (kind: Exclude<keyof typeof found, 'example'>) => found[kind] + (earlier?.[kind] ?? 0);
    return {
      ...{ missing: sum('missing'), changed: sum('changed'), extra: sum('extra') },
      ...{ outOfOrder: sum('outOfOrder'), unexamined: sum('unexamined') },
      example: earlier?.example ?? found.example,
      atMs: timeOfDay(this.options.clock),
    };
  }
}

/** Counts allowed duplicates, and does not report them. A duplicate comes after later messages, so it is out of order too. */
async function withDuplicates(round: Round, before: AuditProgress | undefined, ports: KeepingPorts): Promise<Round> {
  const { found, progress, ...rest } = round;
  const { extra = 0, outOfOrder = 0, missing = 0, changed = 0, unexamined = 0 } = found ?? {};
  const hasOnlyDuplicates = extra > 0 && outOfOrder <= extra && missing + changed + unexamined === 0;
  if (hasOnlyDuplicates && (await ports.allowsDuplicates?.()))
    return { ...rest, progress: { ...progress, duplicates: (before?.duplicates ?? 0) + extra } };
  return { ...round, progress: { ...progress, duplicates: before?.duplicates } };
}

function placesOf(progress: AuditProgress | undefined): string {
  return JSON.stringify(progress && formatAuditProgress({ ...progress, differences: undefined }));
}

/** Ends the report of the differences that the audit has found before a time. Returns true if there were any. */
export function clearDifferences(store: AuditStore, beforeMs: number, clock: Clock): Promise<boolean> {
  return changeFindings(store, clock, ({ differences }) => ({
    differences: differences && differences.atMs > beforeMs ? differences : undefined,
  }));
}
