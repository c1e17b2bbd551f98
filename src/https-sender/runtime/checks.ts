/**
 * Checks the target server from all cluster members when a replication link is created, resumed or tested. Without a host
 * allowlist, results contain only the failure category, so that users cannot use the checks to scan the network.
 */
import {
  checkMember,
  foldChecks,
  type MemberCheck,
  type MemberReport,
  type RemoteLookup,
  type SenderRequest,
} from '../machine/index.js';
import { DONE, type LinkAnswer, type LinkRefusal, refused, type ShownReport } from './link-answers.js';
import type { Members } from './members.js';
import type { SenderParts } from './parts.js';

const PACE_MS = 5_000;
const MEMBER_MS = 15_000;
const FAN_OUT_MS = 20_000;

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
      ...{ lookup, hasAllowedHosts, nowMs },
      dialMs: () => transport.dials.get(remote)?.lastDialMs,
      send: (request: SenderRequest) => transport.send(remote, credential, request, Math.max(1, endMs - clock.now())),
    };
    try {
      return await checkMember(node, ports, check);
    } finally {
      this.last.set(remote, nowMs);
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
