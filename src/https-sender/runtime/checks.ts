/**
 * Checks the target server from all cluster members when a replication link is created, resumed or tested. Without a host
 * allowlist, results contain only the failure category, so that users cannot use the checks to scan the network.
 */
import { Backoff, sleepOrAbort } from '../../platform/index.js';
import {
  checkMember,
  foldChecks,
  type HttpOutcome,
  type MemberCheck,
  type MemberReport,
  mayBeRateLimit,
  type RemoteLookup,
  type SenderRequest,
} from '../machine/index.js';
import { DONE, type LinkAnswer, type LinkRefusal, refused, type ShownReport } from './link-answers.js';
import type { Members } from './members.js';
import type { SenderParts } from './parts.js';

const PACE_MS = 5_000;
const MEMBER_MS = 15_000;
const FAN_OUT_MS = 20_000;
/** A throttled request is repeated only if this much time is left for its answer. */
const LEAST_ANSWER_MS = 1_000;
const THROTTLED_BACKOFF = { initialMs: 1_000, maxMs: 4_000 };

export type PassedCheck = Required<Exclude<LinkAnswer, LinkRefusal>>;

export class Checks {
  /** Maps each remote to the start time of its last connection test, or to `running` while a test is in progress. */
  private readonly last = new Map<string, number | 'running'>();

  constructor(
    private readonly parts: SenderParts,
    private readonly members: Members,
    private readonly lookup: (remote: string) => RemoteLookup,
  ) {}

  /** Checks a remote from this node: one run at a time per remote, at most one every 5 s, each limited to 15 s. */
  async here(check: MemberCheck): Promise<MemberReport> {
    const { node, transport, clock, hasAllowedHosts } = this.parts;
    const { remote } = check;
    const nowMs = clock.now();
    const last = this.last.get(remote) ?? Number.NEGATIVE_INFINITY;
    if (last === 'running' || nowMs - last < PACE_MS) return { member: node, class: 'throttled', warnings: [] };
    this.last.set(remote, 'running');
    const endMs = nowMs + MEMBER_MS;
    const lookup = this.lookup(remote);
    const credential = lookup.state === 'ready' ? `${lookup.remoteId}/${lookup.credentialVersion}` : '';
    const ports = {
      lookup,
      hasAllowedHosts,
      nowMs,
      dialMs: () => transport.dials.get(remote)?.lastDialMs,
      send: (request: SenderRequest) => this.send(remote, credential, request, endMs),
    };
    try {
      return await checkMember(node, ports, check);
    } finally {
      this.last.set(remote, nowMs);
    }
  }

  /**
   * Sends one request of a check, and repeats it while it is throttled and time is left. If the whole check began again instead,
   * it would never pass a rate limit that allows no burst.
   */
  private async send(remote: string, credential: string, request: SenderRequest, endMs: number): Promise<HttpOutcome> {
    const { transport, clock, signal } = this.parts;
    const backoff = new Backoff(clock, THROTTLED_BACKOFF);
    for (;;) {
      const outcome = await transport.send(remote, credential, request, Math.max(1, endMs - clock.now()));
      if (outcome.type !== 'answer' || !mayBeRateLimit(outcome)) return outcome;
      const waitMs = outcome.retryAfterMs || backoff.nextMs();
      if (clock.now() + waitMs + LEAST_ANSWER_MS >= endMs) return outcome;
      await sleepOrAbort(clock, waitMs, signal);
      if (signal.aborted) return outcome;
    }
  }

  /**
   * Asks every cluster member to check that it can send to a remote. For a dry run without a host allowlist, only this node runs
   * the check.
   */
  async run(check: MemberCheck, isTest: boolean): Promise<PassedCheck | LinkRefusal> {
    const { node, hasAllowedHosts } = this.parts;
    const names = isTest && !hasAllowedHosts ? [node] : this.members.names;
    const answers = await Promise.all(
      names.map(async (member) => {
        const report = await this.members.ask(member, { type: 'check', ...check }, FAN_OUT_MS);
        return report && { ...report, member };
      }),
    );
    const found = answers.filter((report) => report !== undefined);
    const reports = hasAllowedHosts ? found : found.map(shownToAll);
    const folded = foldChecks(names, found, check.credentialVersion);
    if (folded.passed) return { ...DONE, targetId: folded.targetId, warnings: folded.warnings, reports };
    const { status, members, class: failed } = folded;
    const wait = failed === 'throttled' ? { retryAfterMs: PACE_MS } : {};
    return { ...refused(status, `a check failed: ${failed}`), class: failed, members, reports, ...wait };
  }
}

function shownToAll({ member, class: failed, credentialVersion }: MemberReport): ShownReport {
  return {
    member,
    ...(failed !== undefined && { class: failed }),
    ...(credentialVersion !== undefined && { credentialVersion }),
  };
}
