/**
 * Creates, resumes and pauses replication links, and skips records. Before a link is created or resumed, all members check the
 * target server. Invalid arguments throw, all other problems are returned.
 */

import { checkInteger, messageOf, show } from '../../modules/errors.js';
import { refuseRemovedOptions, within } from '../../platform/index.js';
import { checkPauseReason, checkRemoteName } from '../credentials/index.js';
import { attachRefusal, attachWarnings, type CheckWarning, checkTopicName, MAX_QUEUES } from '../machine/index.js';
import type { LinkWrite, ParentTopic, StartMode, StoredLink } from '../ports/index.js';
import type { Checks, PassedCheck } from './checks.js';
import { DONE, type LinkAnswer, type LinkRefusal, refused } from './link-answers.js';
import type { Members } from './members.js';
import type { SenderParts } from './parts.js';
import type { RegistryFollower } from './registry-follower.js';
import type { RemoteChange, WriteRules } from './write-rules.js';

const ATTACH_MS = 45_000;
const STATE_MS = 15_000;
const BLOCKED_MS = 5_000;
const MAX_REMOTES = 64;

/** A request to create a replication link from the source topic `parent` to a topic of a remote. */
export interface AttachRequest {
  readonly parent: string;
  /** The name of the new replication link: 1 to 200 letters, digits, dots, underscores and hyphens. */
  readonly child: string;
  readonly remote: string;
  readonly topic: string;
  readonly from: StartMode;
  /** Send queues per partition, 1 to 8; default 1. More queues send more at once, and still send each key in order. */
  readonly queues?: number;
  /** The replication delay: a record is sent only once it is this many milliseconds old; default 0. */
  readonly delayMs?: number;
}

/** A request to check whether the source topic `parent` could be sent to a topic of a remote. */
export interface TestRequest {
  readonly remote: string;
  readonly topic: string;
  readonly parent: string;
}

export class LinkWrites {
  constructor(
    private readonly parts: SenderParts,
    private readonly follower: RegistryFollower,
    private readonly checks: Checks,
    private readonly members: Members,
    private readonly rules: WriteRules,
    /** Reloads the remotes and replication links from the registry, and applies them on this node. */
    private readonly follow: () => Promise<void>,
  ) {}

  async attach(request: AttachRequest): Promise<LinkAnswer> {
    refuseRemovedOptions('attach', request);
    checkAttach(request);
    await this.follow();
    const refusal = await this.rules.refusal('attach');
    if (refusal !== undefined) return refusal;
    const answer = await within(this.parts.clock, ATTACH_MS, (signal) => this.attachChecked(request, signal));
    if (answer !== 'late') return answer;
    return refused(503, `no result within ${ATTACH_MS / 1000} s: check whether the link was created`);
  }

  async resume(child: string, { acceptTarget = false } = {}): Promise<LinkAnswer> {
    const link = await this.changeable('resume', child);
    if ('type' in link) return link;
    const parent = await this.parent(link.parent);
    if ('type' in parent) return parent;
    const checked = await this.check(link.remote, link.topic, parent);
    if (checked.type === 'refused') return checked;
    const { targetId } = checked;
    if (targetId !== link.targetId && !acceptTarget) {
      const reason = 'the target is now another topic than when it was attached';
      return { ...refused(409, reason), reports: checked.reports };
    }
    const answer = await this.write({ type: 'resume', child, attachEpoch: link.attachEpoch, targetId });
    return answer.type === 'refused' ? answer : this.shown(checked);
  }

  async pause(child: string, reason: string): Promise<LinkAnswer> {
    checkPauseReason(reason);
    const link = await this.changeable('pause', child);
    return 'type' in link ? link : this.write({ type: 'pause', child, attachEpoch: link.attachEpoch, reason });
  }

  async skip(child: string, partition: number, offset: number): Promise<LinkAnswer> {
    checkInteger('partition', partition);
    checkInteger('offset', offset);
    const link = await this.changeable('skip', child);
    if ('type' in link) return link;
    // Allow skipping only the record that blocks the partition now. Skip requests never expire, so a request with a wrong offset
    // could drop another record later.
    const answers = await this.members.askAll({ type: 'blocked', child, partition }, BLOCKED_MS);
    return answers.some(({ answer }) => answer?.offset === offset)
      ? this.write({ type: 'skip', child, attachEpoch: link.attachEpoch, skip: { partition, offset } })
      : refused(409, `partition ${partition} is not reported as blocked at offset ${offset}: see blockedAt`);
  }

  async test({ remote, topic, parent: name }: TestRequest): Promise<LinkAnswer> {
    checkTopicName('topic', topic);
    await this.follow();
    const parent = await this.parent(name);
    if ('type' in parent) return parent;
    const checked = await this.check(remote, topic, parent, true);
    return checked.type === 'refused' ? checked : this.shown(checked);
  }

  async allow(write: RemoteChange, isHopEncrypted: boolean): Promise<LinkAnswer> {
    await this.follow();
    if (write === 'create' && this.follower.remotes.size >= MAX_REMOTES) {
      return refused(409, `a cluster has at most ${MAX_REMOTES} remotes`);
    }
    return (await this.rules.refusal(write, isHopEncrypted)) ?? DONE;
  }

  private async attachChecked(request: AttachRequest, signal: AbortSignal): Promise<LinkAnswer> {
    const { remote, topic, delayMs = 0 } = request;
    const parent = await this.attachable(request);
    if ('type' in parent) return parent;
    const checked = await this.check(remote, topic, parent);
    if (checked.type === 'refused') return checked;
    const startOffsets = await this.parts.parents.startOffsets(request.parent, request.from).catch((error: unknown) => {
      return refused(503, `the start offsets could not be read: ${messageOf(error)}`);
    });
    if ('type' in startOffsets) return startOffsets;
    const { retentionMs } = parent;
    const shown = this.shown(checked, attachWarnings(retentionMs));
    // Do not create the replication link after a timeout, because the caller has already received an error.
    if (signal.aborted) return shown;
    const { child, queues = 1 } = request;
    const { targetId } = checked;
    const state = { queues, paused: false, skips: [], startOffsets, retentionMs, ...(delayMs > 0 && { delayMs }) };
    const link = { parent: request.parent, child, remote, topic, targetId, ...state };
    const answer = await this.write({ type: 'attach', link });
    return answer.type === 'refused' ? answer : { ...shown, status: 201 };
  }

  /** Validates a new replication link without contacting the target server. Returns its source topic if it is valid. */
  private async attachable(request: AttachRequest): Promise<ParentTopic | LinkRefusal> {
    const { follower } = this;
    const { remote, child, parent: name, delayMs = 0 } = request;
    if (!follower.remotes.has(remote)) return refused(400, `there is no remote ${show(remote)}`);
    const parent = await this.parent(name);
    if ('type' in parent) return parent;
    if (follower.links.has(child)) return refused(409, `link ${show(child)} exists already`);
    const other = this.sameTarget(request);
    if (other !== undefined) return refused(409, `link ${show(other)} copies the same parent to the same topic`);
    const reason = attachRefusal(parent, delayMs);
    return reason === undefined ? parent : refused(409, reason);
  }

  private async parent(name: string): Promise<ParentTopic | LinkRefusal> {
    try {
      return (await this.parts.parents.describe(name)) ?? refused(404, `there is no topic ${show(name)}`);
    } catch (error) {
      return refused(503, `topic ${show(name)} could not be read: ${messageOf(error)}`);
    }
  }

  /** Finds a replication link with the same source topic, target topic, host and port. The URL path is ignored. */
  private sameTarget({ remote, topic, parent }: AttachRequest): string | undefined {
    const { links, remotes } = this.follower;
    const hostOf = (name: string) => {
      const url = remotes.get(name)?.binding.url;
      return url && new URL(url).host;
    };
    const same = [...links.values()].find(
      (link) => link.parent === parent && link.topic === topic && hostOf(link.remote) === hostOf(remote),
    );
    return same?.child;
  }

  private async check(
    remote: string,
    topic: string,
    parent: ParentTopic,
    isTest = false,
  ): Promise<PassedCheck | LinkRefusal> {
    const stored = this.follower.remotes.get(remote);
    if (stored === undefined) return refused(400, `there is no remote ${show(remote)}`);
    return this.checks.run({ remote, topic, parent, credentialVersion: stored.credentialVersion }, isTest);
  }

  /** Builds the reply to a passed check of a remote. Details of the target topic are shown only if a host allowlist is set. */
  private shown(
    { targetId, warnings, reports }: PassedCheck,
    ofParent: readonly CheckWarning[] = [],
  ): Extract<LinkAnswer, { readonly type: 'done' }> {
    if (!this.parts.hasAllowedHosts) return { ...DONE, warnings: ofParent, reports };
    return { ...DONE, targetId, warnings: [...ofParent, ...warnings], reports };
  }

  private async changeable(kind: LinkWrite['type'], child: string): Promise<StoredLink | LinkRefusal> {
    await this.follow();
    const refusal = await this.rules.refusal(kind);
    return refusal ?? this.follower.links.get(child) ?? refused(404, `there is no link ${show(child)}`);
  }

  private async write(change: LinkWrite): Promise<LinkAnswer> {
    const { registry, clock } = this.parts;
    try {
      const answer = await within(clock, STATE_MS, () => registry.write(change));
      if (answer === 'late') return refused(503, 'the change may or may not be stored: check before you repeat it');
      if (answer.type === 'refused') return refused(409, answer.reason);
    } catch (error) {
      return refused(503, `the change may or may not be stored: ${messageOf(error)}`);
    }
    await this.follow();
    return DONE;
  }
}

function checkAttach({ parent, child, topic, remote, queues = 1, delayMs = 0 }: AttachRequest): void {
  checkTopicName('parent', parent);
  checkTopicName('child', child);
  checkTopicName('topic', topic);
  checkRemoteName(remote);
  checkInteger('delayMs', delayMs);
  checkInteger('queues', queues, 1, MAX_QUEUES);
}
