/** The state that all partitions of a node share for one remote: health, request limit, capabilities and counters. */
import { mayBeRateLimit } from './answers.js';
import {
  type Capabilities,
  DEFAULT_CAPABILITIES,
  decodesZstd,
  emptyBatchRequest,
  LARGE_BATCH,
  maxMessagesOf,
  overfullBatchRequest,
} from './capabilities.js';
import { count, RemoteCounters } from './counters.js';
import { FlightSlots } from './flight-slots.js';
import type { Hub } from './hub.js';
import { DEFAULT_LIMITS } from './limits.js';
import type { HttpOutcome, RemoteLookup, SenderRequest } from './ports.js';
import { type RemoteFailure, RemoteHealth } from './remote-health.js';

const INCONCLUSIVE_RETRY_MS = 30_000;

export class SharedRemote {
  lookup: RemoteLookup = { state: 'remote_missing' };
  limits = DEFAULT_LIMITS;
  /** Identifies the credential in use by remote ID and credential version. Empty until a credential is available. */
  credential = '';
  readonly health: RemoteHealth;
  announcedState: RemoteFailure | undefined;
  readonly slots = new FlightSlots();
  readonly counters = new RemoteCounters();
  private known: Capabilities | undefined;
  private wasLimited = false;
  private probeAtMs = 0;
  /** A token for the capability discovery in progress, used to ignore the results of outdated discoveries. */
  private probing: symbol | undefined;

  constructor(
    readonly name: string,
    private readonly hub: Hub,
  ) {
    this.health = new RemoteHealth(hub.random);
  }

  /** The target server's batch size limit and support for compression. They are detected again periodically. */
  get capabilities(): Capabilities {
    // Under a rate limit, the probe may never pass, and small batches hurt most. A server refuses a batch that is too
    // large without storing it, which shows the limit too.
    return this.known ?? (this.wasLimited ? { maxMessages: LARGE_BATCH, zstd: false } : DEFAULT_CAPABILITIES);
  }

  /** Applies new settings of the remote. A new ID or credential version resets its circuit breaker and cached capabilities. */
  update(lookup: RemoteLookup): void {
    if (lookup.state === 'credential_unreadable' && this.lookup.state !== lookup.state) {
      this.hub.log({ type: 'credentialUnreadable', level: 'error', remote: this.name });
    }
    this.lookup = lookup;
    if (lookup.state !== 'ready') return;
    this.limits = lookup.limits;
    this.slots.limit = lookup.limits.maxInFlight;
    const credential = `${lookup.remoteId}/${lookup.credentialVersion}`;
    if (credential === this.credential) return;
    this.credential = credential;
    this.health.reset();
    this.know(undefined, 0);
  }

  /** Sends a request with the current credential. `isCurrent` is false if the credential changed before the answer arrived. */
  request(request: SenderRequest, answered: (outcome: HttpOutcome, isCurrent: boolean) => void, waitedMs = 0): void {
    const { credential } = this;
    const timeoutMs = this.limits.requestTimeoutMs;
    this.hub.request({ remote: this.name, credential, request, timeoutMs, waitedMs }, (outcome) => {
      const code = outcome.type === 'answer' ? String(outcome.status) : 'error';
      if (outcome.type !== 'notSent') count(this.counters.remoteRequestsTotal, code);
      this.wasLimited ||= mayBeRateLimit(outcome);
      answered(outcome, credential === this.credential);
    });
  }

  /**
   * Returns the target server's cached capabilities. The first call after the cache expires returns undefined instead, starts a
   * refresh, and invokes the callback when the refresh is done.
   */
  takes(topic: string, then: () => void): Capabilities | undefined {
    if (this.probing !== undefined || this.hub.nowMs < this.probeAtMs) return this.capabilities;
    const probing = Symbol();
    this.probing = probing;
    const found = (capabilities: Capabilities | undefined) => {
      const afterMs = capabilities === undefined ? INCONCLUSIVE_RETRY_MS : this.limits.checkIntervalMs;
      if (this.probing === probing) this.know(capabilities ?? this.known, afterMs);
      then();
    };
    const wantsZstd = this.limits.compression === 'zstd';
    this.request(overfullBatchRequest(topic), (sized) => {
      const maxMessages = maxMessagesOf(sized);
      if (maxMessages === undefined) return found(undefined);
      if (!wantsZstd) return found({ maxMessages, zstd: false });
      this.request(emptyBatchRequest(topic, this.hub.compress), (decoded) => {
        const zstd = decodesZstd(decoded);
        found(zstd === undefined ? undefined : { maxMessages, zstd });
      });
    });
    return undefined;
  }

  /** Downgrades the cached capabilities until their next refresh, after the server has refused a batch size or compression. */
  lower(to: Partial<Capabilities>): void {
    this.know({ ...this.capabilities, ...to }, this.limits.checkIntervalMs);
  }

  private know(capabilities: Capabilities | undefined, forMs: number): void {
    this.known = capabilities;
    this.probing = undefined;
    this.probeAtMs = this.hub.nowMs + forMs;
  }
}
