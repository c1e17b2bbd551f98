/** Gives one member of the sending cluster access to the other members. */
import type { Backlog, ChildLag, MemberCheck, MemberReport } from '../machine/index.js';

/** A query to one cluster member about its own state. Queries and answers are JSON-serializable. */
export type MemberQuestion =
  /** Asks for the member's security settings and credential key IDs. */
  | { readonly type: 'posture' }
  /** Asks the member to check that it can send to a topic on a remote. */
  | ({ readonly type: 'check' } & MemberCheck)
  /** Asks for the offset of the record that blocks replication of a partition. Only the partition's owner reports an offset. */
  | { readonly type: 'blocked'; readonly child: string; readonly partition: number }
  /** Asks how many records the member has accepted for a source topic but not yet committed. */
  | { readonly type: 'backlog'; readonly parent: string }
  /** Asks how many records of a source topic are unsent in the partitions that the member owns. */
  | { readonly type: 'lags'; readonly parent: string };

/** The type of the answer to each kind of `MemberQuestion`. */
export interface MemberAnswers {
  readonly posture: Posture;
  readonly check: MemberReport;
  readonly blocked: { readonly offset?: number };
  readonly backlog: Backlog;
  readonly lags: readonly ChildLag[];
}

/** What the software of one cluster member supports. */
export interface MemberRelease {
  readonly node: string;
  /** The newest type of metadata log entry that this member's software can read, as a type number; 0 if unknown. */
  readonly entryTypes: number;
}

/** How a node protects the traffic inside its cluster. */
export interface SecuritySettings {
  readonly securityOn: boolean;
  /** True if the member accepts legacy authentication tokens. These are insecure, because an attacker can replay them. */
  readonly legacyAuth: boolean;
  /** True if the nodes of the consensus group talk over TLS. Otherwise, isthmus logs a warning, but still sends. */
  readonly raftTls: boolean;
}

/** The security settings and the credential keys of one cluster member. */
export interface Posture extends SecuritySettings {
  /** The IDs of the credential keys of the member, the current one first. */
  readonly keys: readonly string[];
}

/** Gives one member of the sending cluster access to the other members. */
export interface ClusterMembers {
  /** All members, including this one and those that are down. */
  names(): readonly string[];
  /** The software releases of all cluster members and consensus servers, including those that are down. */
  releases(): Promise<readonly MemberRelease[]>;
  /**
   * Sends a question to another member, which must reply with the result of `RemoteSender.answer`. A rejection is treated as no
   * answer. Never called for this node.
   */
  ask(member: string, question: MemberQuestion, signal: AbortSignal): Promise<unknown>;
}
