/**
 * Allows deleting a source topic or a replication link only if no records remain to be sent. Queries all cluster members first
 * for uncommitted records, and then for committed but unsent records.
 */

import { show } from '../../modules/errors.js';
import { within } from '../../platform/index.js';
import {
  type Backlog,
  type ChildLag,
  checkTopicName,
  countUnshipped,
  isShipped,
  type MemberCount,
  type PartitionReport,
  type UnshippedCount,
} from '../machine/index.js';
import type { StoredLink } from '../ports/index.js';
import { type LinkRefusal, refused } from './link-answers.js';
import type { Members } from './members.js';
import type { SenderParts } from './parts.js';
import { SharedRuns } from './shared-runs.js';

const ASK_MS = 15_000;
const SURVEY_MS = 30_000;
const DELETE_MS = 45_000;
const SCAN_LIMITS = Object.freeze({ records: 1_000_000, ms: 12_000 });

/** Counts the records that this node has accepted for a source topic but not yet committed to it. */
export interface Backlogs {
  /** Counts a topic's uncommitted records on this node, up to `limits`. If it rejects, the node is reported as unresponsive. */
  scan(parent: string, limits: typeof SCAN_LIMITS, signal: AbortSignal): Promise<Backlog>;
}

/** Names the source topic, or one of its replication links, whose unsent records are counted. */
export interface UnshippedRequest {
  /** The name of the source topic. Required both for deleting the topic and for deleting one of its replication links. */
  readonly parent: string;
  readonly child?: string;
}

/** Whether the topic or the replication link may be deleted. `count` is absent if the records could not be counted. */
export type UnshippedAnswer =
  | { readonly type: 'done'; readonly status: 200; readonly count: UnshippedCount }
  | (LinkRefusal & { readonly count?: UnshippedCount });

interface Survey {
  readonly links: readonly StoredLink[];
  readonly partitions: number;
  readonly members: ReadonlyMap<string, MemberCount>;
}

export class UnshippedCheck {
  private readonly surveys: SharedRuns<Survey>;
  private readonly scans: SharedRuns<Backlog>;

  constructor(
    private readonly parts: SenderParts,
    private readonly members: Members,
    private readonly backlogs: Backlogs | undefined,
    private readonly links: ReadonlyMap<string, StoredLink>,
    private readonly partitions: () => readonly PartitionReport[],
  ) {
    const { clock } = parts;
    this.surveys = new SharedRuns({ paceMs: 10_000, maxRunning: Number.POSITIVE_INFINITY }, clock, (parent) =>
      this.surveyInTime(parent),
    );
    this.scans = new SharedRuns({ paceMs: 0, maxRunning: 2 }, clock, (parent) => this.scan(parent));
  }

  async check({ parent, child }: UnshippedRequest): Promise<UnshippedAnswer> {
    checkTopicName('parent', parent);
    if (child !== undefined) checkTopicName('child', child);
    const result = await within(this.parts.clock, DELETE_MS, () => this.surveys.ask(parent));
    if (result === 'late') return refused(503, `counting the unshipped records took longer than ${DELETE_MS / 1000} s`);
    if (result.type === 'failed') return refused(503, `the unshipped records could not be counted: ${result.reason}`);
    if (result.type === 'paced') {
      const { retryAfterMs } = result;
      return { ...refused(429, 'the unshipped records of a parent are counted at most once every 10 s'), retryAfterMs };
    }
    const { members, partitions } = result.answer;
    const links = result.answer.links.filter((link) => child === undefined || link.child === child);
    if (child !== undefined && links.length === 0) return refused(404, `there is no link ${show(child)}`);
    const names = links.map((link) => link.child);
    const count = countUnshipped(members, names, partitions);
    return isShipped(count)
      ? { type: 'done', status: 200, count }
      : { ...refused(409, 'some records are not shipped yet'), count };
  }

  async backlogHere(parent: string): Promise<Backlog> {
    checkTopicName('parent', parent);
    const result = await this.scans.ask(parent);
    if (result.type === 'answer') return result.answer;
    throw new Error(`the backlog of topic ${show(parent)} could not be read`);
  }

  async lagsHere(parent: string): Promise<readonly ChildLag[]> {
    const { parents } = this.parts;
    const own = this.partitions().filter(({ child }) => this.links.get(child)?.parent === parent);
    return Promise.all(
      own.map(async ({ child, partition, offset }) => {
        const { records } = await parents.backlog(parent, partition, offset);
        return { child, partition, lag: records };
      }),
    );
  }

  private async scan(parent: string): Promise<Backlog> {
    const { backlogs } = this;
    if (backlogs === undefined) return { records: 0, isCapped: false };
    const found = await within(this.parts.clock, SCAN_LIMITS.ms, (signal) =>
      backlogs.scan(parent, SCAN_LIMITS, signal),
    );
    return found === 'late' ? { records: 0, isCapped: true } : found;
  }

  private async surveyInTime(parent: string): Promise<Survey> {
    const survey = await within(this.parts.clock, SURVEY_MS, () => this.survey(parent));
    if (survey !== 'late') return survey;
    throw new Error(`no result within ${SURVEY_MS / 1000} s`);
  }

  private async survey(parent: string): Promise<Survey> {
    const { registry, parents } = this.parts;
    // Reload the registry first, to include replication links that this node does not know yet.
    const links = (await registry.read()).links.filter((link) => link.parent === parent);
    if (links.length === 0) return { links, partitions: 0, members: new Map() };
    const partitions = (await parents.startOffsets(parent, 'latest')).length;
    // Ask first for uncommitted records (`backlog`), then for committed but unsent ones (`lags`). In the other order, a record
    // that is committed between the two questions would not be counted.
    const backlogs = await this.members.askAll({ type: 'backlog', parent }, ASK_MS);
    const counts = await Promise.all(
      backlogs.map(async ({ name: member, answer: backlog }): Promise<[string, MemberCount]> => {
        // Do not query an unresponsive member again. Waiting for it twice would exceed the overall deadline, and the resulting
        // error would not say which member is unresponsive.
        const lags = backlog && (await this.members.ask(member, { type: 'lags', parent }, ASK_MS));
        return [member, { backlog, lags }];
      }),
    );
    return { links, partitions, members: new Map(counts) };
  }
}
