/**
 * Preconditions for changing a remote or a replication link. The change must be within this node's rate limit. All cluster
 * members must run a recent software version, have security enabled, and have the required encryption key.
 */
import type { LinkWrite, Posture } from '../ports/index.js';
import { type LinkRefusal, type RuleClass, refused } from './link-answers.js';
import type { Members } from './members.js';
import type { SenderParts } from './parts.js';

const POSTURE_MS = 5_000;
const MINUTE_MS = 60_000;

/** The type number of metadata log entries that store remotes. Every cluster member's software must support this type. */
export const REMOTE_ENTRY_TYPE = 37;

/** The kinds of changes to a remote. The sender only validates them; the application stores them. */
export type RemoteChange = 'create' | 'password_change' | 'update' | 'reencrypt' | 'remote_delete';

type Change = RemoteChange | LinkWrite['type'];

const LINK_CHANGES: readonly Change[] = ['attach', 'resume', 'pause', 'skip'];
/** Operations that must work while a cluster member is down, and so do not query the members' security settings. */
const WITHOUT_POSTURE: readonly Change[] = ['pause', 'skip', 'remote_delete'];
const WITH_PASSWORD: readonly Change[] = ['create', 'password_change'];

export class WriteRules {
  private readonly linkChanges = new WritePace(60);
  private readonly remoteChanges = new WritePace(10);

  constructor(
    private readonly parts: SenderParts,
    private readonly members: Members,
  ) {}

  /** Returns a refusal if the configuration change is not allowed now, otherwise undefined. */
  async refusal(change: Change, isHopEncrypted = false): Promise<LinkRefusal | undefined> {
    const isLink = LINK_CHANGES.includes(change);
    const pace = isLink ? this.linkChanges : this.remoteChanges;
    // Skips have no rate limit. Each needs a blocked record, and a topic can have thousands of those in a row.
    const retryAfterMs = change === 'skip' ? 0 : pace.take(this.parts.clock.now());
    if (retryAfterMs > 0) {
      const limit = isLink ? '60 link changes' : '10 changes of remotes';
      return { ...refused(429, `this node accepts at most ${limit} per minute`), retryAfterMs };
    }
    if (WITH_PASSWORD.includes(change) && !isHopEncrypted) return unmet('hop_unencrypted', []);
    const old = await this.oldRelease();
    if (old !== undefined || WITHOUT_POSTURE.includes(change)) return old;
    return this.wrongPosture(change === 'reencrypt' ? this.parts.keys.current.kv : undefined);
  }

  /** Refuses the change if the release of any cluster member or consensus server, even a stopped one, is too old or unknown. */
  private async oldRelease(): Promise<LinkRefusal | undefined> {
    const releases = await this.members.releases();
    if ('error' in releases) return { ...refused(412, releases.error), class: 'unreadable', members: [] };
    const old = releases.find(({ entryTypes }) => entryTypes < REMOTE_ENTRY_TYPE);
    return old && unmet('old_release', [old.node]);
  }

  /** Refuses a configuration change if any cluster member is unreachable, insecure, or lacks the encryption key `neededKey`. */
  private async wrongPosture(neededKey: string | undefined): Promise<LinkRefusal | undefined> {
    const postures = await this.members.askAll({ type: 'posture' }, POSTURE_MS);
    const without = (isMet: (answer: Posture) => boolean) =>
      postures.filter(({ answer }) => answer !== undefined && !isMet(answer)).map(({ name }) => name);
    const silent = postures.filter(({ answer }) => answer === undefined).map(({ name }) => name);
    if (silent.length > 0) return unmet('old_release', silent);
    const insecure = without(({ securityOn, legacyAuth }) => securityOn && !legacyAuth);
    if (insecure.length > 0) return unmet('node_insecure', insecure);
    const keyless = neededKey === undefined ? [] : without(({ keys }) => keys.includes(neededKey));
    return keyless.length > 0 ? unmet('key_missing', keyless) : undefined;
  }
}

function unmet(name: RuleClass, members: readonly string[]): LinkRefusal {
  return { ...refused(412, `members do not meet a requirement: ${name}`), class: name, members };
}

class WritePace {
  private takenMs: number[] = [];

  constructor(private readonly most: number) {}

  /** Takes one permit from the rate limiter and returns 0. If none is left, returns the time to wait in milliseconds. */
  take(nowMs: number): number {
    this.takenMs = this.takenMs.filter((atMs) => nowMs - atMs < MINUTE_MS);
    const [oldest = nowMs] = this.takenMs;
    if (this.takenMs.length >= this.most) return oldest + MINUTE_MS - nowMs;
    this.takenMs.push(nowMs);
    return 0;
  }
}
