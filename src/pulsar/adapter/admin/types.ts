/** The options, calls and results of the client for the admin REST. */
import type { TokenProvider } from '../protocol/index.js';
import type { RequestPace } from './request-pace.js';

/** The addresses and credentials of a `PulsarAdmin`. */
export interface AdminOptions {
  /**
   * The URLs of the admin REST, which are tried in turn: `http://host[:port]` or `https://host[:port]`. A path is the prefix
   * under which an ingress offers the API. One URL can name several hosts: `http://a:8080,b:8080`. Each is a
   * broker, a load balancer or a proxy. Redirects are followed to the brokers of the same cluster, and never from TLS to plain HTTP.
   */
  readonly urls: readonly string[];
  /** Returns the trusted CA certificates in PEM, which replace Node's defaults. Called for each request. */
  readonly ca?: string | (() => string);
  /** Returns the certificate of this client and its private key, in PEM. Called for each request. */
  readonly certificate?: () => { readonly cert: string; readonly key: string };
  /** Returns a token of a role that may produce and consume. Called for each request. */
  readonly token?: TokenProvider;
  /** Returns a tenant admin's token, used for layout changes and policies. If omitted, the option `token` is used instead. */
  readonly layoutToken?: TokenProvider;
  /** Time limit of one request with its redirects, in milliseconds; default 20,000. */
  readonly timeoutMs?: number;
  /** @internal Shared by the clients of one cluster. */
  readonly pace?: RequestPace;
  /** @internal Returns the name of the other configured cluster that has this origin. No request goes there. */
  readonly otherClusterAt?: (origin: string) => string | undefined;
  /** @internal Returns the text for a refusal of rights. */
  readonly explainRefusal?: (call: AdminCall, said: string) => Promise<string>;
}

/** A failed call of the admin REST. */
export interface AdminFailure {
  /**
   * Why the call has failed:
   * - `notFound`: the topic, segment or subscription does not exist.
   * - `conflict`: it exists already, or something else has its name.
   * - `refused`: the broker refuses the call for another reason.
   * - `unauthorized`: the credentials do not allow the call.
   * - `unavailable`: no final answer arrived, or the broker is unavailable; the call may have taken effect.
   */
  readonly type: 'notFound' | 'conflict' | 'refused' | 'unauthorized' | 'unavailable';
  readonly reason: string;
}

/** The value that a call of the admin REST has returned, or its failure. */
export type AdminResult<T> = { readonly type: 'ok'; readonly value: T } | AdminFailure;

export interface AdminCall {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  /** The path after `/admin/v2/`, with its query. */
  readonly path: string;
  /** The body of the request, which is sent as JSON. */
  readonly body?: unknown;
  readonly as?: 'data' | 'layout';
  /**
   * True for a request that is not idempotent: it is sent once, over a new connection. Other requests are retried after a stale
   * keep-alive connection, and fail over to the next URL if no response arrives.
   */
  readonly isOnce?: boolean;
  readonly signal?: AbortSignal;
}

export type AdminAnswer =
  | { readonly type: 'answered'; readonly status: number; readonly text: string }
  /** The request got no final response, so it may or may not have taken effect. `isLate` is true if it timed out. */
  | { readonly type: 'unanswered'; readonly reason: string; readonly isLate: boolean };

/** The statistics of a subscription on a topic, or on only some of its segments. */
export interface TopicSubscription {
  /** `QUEUE` or `STREAM`. A subscription that was created on individual segments, not on the topic, is reported as `QUEUE`. */
  readonly type: string;
  /** Number of unacknowledged entries by segment, for the segments that have the subscription. */
  readonly backlogs: ReadonlyMap<number, number>;
  /** Number of consumers connected to the subscription, excluding those opened by isthmus. */
  readonly consumers: number;
  /** Active segments that lack this subscription, although the Pulsar topic that stores the segment exists. */
  readonly uncovered: readonly number[];
  /** Segments that are missing in `backlogs` because the broker could not read their statistics, for example during an unload. */
  readonly unavailable: readonly number[];
  /** True for a group of checkpoint consumers, which has no cursors on the brokers. */
  readonly isCheckpointGroup?: true;
}
