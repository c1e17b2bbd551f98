import type { Clock } from '../../platform/ports/index.js';
import type { CredentialKeys } from '../credentials/index.js';
import type { LinkCursors, ParentTopics, RemoteRegistry, SecuritySettings } from '../ports/index.js';
import type { EventLog } from './log.js';
import type { HttpsTransport } from './transport.js';

/** The interfaces and settings that all parts of a node's sender use. */
export interface SenderParts {
  readonly node: string;
  readonly registry: RemoteRegistry;
  readonly parents: ParentTopics;
  readonly cursors: LinkCursors;
  readonly clock: Clock;
  readonly keys: CredentialKeys;
  readonly transport: HttpsTransport;
  readonly log: EventLog;
  readonly security: () => SecuritySettings;
  readonly hasAllowedHosts: boolean;
  readonly signal: AbortSignal;
}
