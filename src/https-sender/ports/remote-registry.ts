import type { SealedRemote } from '../credentials/index.js';
import type { SkipEntry, StoredLimits, StoredLink } from '../machine/index.js';

/** A remote as stored. Its password can only be decrypted with a key of the cluster. */
export interface StoredRemote extends SealedRemote {
  /** Increases with every change of the remote, including changes of its limits. */
  readonly revision: number;
  /** When the password was set, in milliseconds since the epoch. Re-encryption does not change it. */
  readonly passwordSetMs?: number;
  /** The certificate authorities to trust, in PEM; default: those of Node. If they change, the password must be set again. */
  readonly caPem?: string;
  readonly limits: StoredLimits;
}

/** A change to a replication link, which the registry must apply atomically. */
export type LinkWrite =
  /** Creates a replication link, unless the name is taken. The registry must assign a higher `attachEpoch` than ever before. */
  | { readonly type: 'attach'; readonly link: Omit<StoredLink, 'attachEpoch'> }
  /** Ends the pause of a replication link, and stores the current ID of the target topic. */
  | { readonly type: 'resume'; readonly child: string; readonly attachEpoch: number; readonly targetId: string }
  | { readonly type: 'pause'; readonly child: string; readonly attachEpoch: number; readonly reason: string }
  /** Adds an entry to `skips`. The registry may remove the entries before the stored cursor of their partition. */
  | { readonly type: 'skip'; readonly child: string; readonly attachEpoch: number; readonly skip: SkipEntry };

/** Whether a registry has stored a change of a replication link. */
export type LinkWriteAnswer =
  | { readonly type: 'written' }
  /** The registry wrote nothing, because of a concurrent change or a constraint violation. `reason` is shown to operators. */
  | { readonly type: 'refused'; readonly reason: string };

/** Stores the remotes and the replication links that all nodes share. */
export interface RemoteRegistry {
  /** A number that changes with every change of a remote or a replication link. Called every 100 ms, so it must be fast. */
  version(): number;
  /**
   * Reads all remotes and replication links. They must be at least as new as the last result of `version()`. If the call rejects,
   * the sender keeps its state and tries again.
   */
  read(): Promise<{ readonly remotes: readonly StoredRemote[]; readonly links: readonly StoredLink[] }>;
  /** Resolves when the change is applied on this node. If it rejects, the change may or may not be stored. */
  write(change: LinkWrite): Promise<LinkWriteAnswer>;
}
