/** Checks the options of a client and fills in the defaults. */
import { checkInteger, IsthmusError, show } from '../../../modules/errors.js';
import { systemClock, withoutLogin } from '../../../platform/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import { RepeatedFailures } from './repeated-failures.js';
import { checkServiceUrls, parseServiceUrl, type ServiceUrl } from './service-url.js';
import type { PulsarClientOptions, TokenProvider } from './types.js';

export interface Settings {
  readonly serviceUrls: readonly ServiceUrl[];
  /** True if the service URLs start with `pulsar+ssl://`. The client then uses the TLS address of each broker. */
  readonly isTls: boolean;
  readonly tls: NonNullable<PulsarClientOptions['tls']>;
  readonly listenerName: string | undefined;
  readonly clientVersion?: string | undefined;
  readonly sniProxy: ServiceUrl | undefined;
  readonly token: TokenProvider | undefined;
  readonly otherClusterAt?: PulsarClientOptions['otherClusterAt'];
  readonly connectTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly keepAliveMs: number;
  readonly maxInFlightBytes: number;
  readonly connectionsPerBroker: number;
  readonly clock: Clock;
  /** This signal aborts when the client is closed. */
  readonly closing: AbortSignal;
  /** All connections of a client share this count. */
  readonly failures: RepeatedFailures;
}

/** The longest delay that `setTimeout` supports. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** Throws `invalidArgument` if an option is out of its range. */
export function readSettings(options: PulsarClientOptions, closing: AbortSignal): Settings {
  const { connectTimeoutMs = 10_000, requestTimeoutMs = 30_000, keepAliveMs = 10_000 } = options;
  const {
    maxInFlightBytes = 16 * 1024 * 1024,
    connectionsPerBroker = 16,
    clock = systemClock,
    tls = {},
    token,
    listenerName,
    clientVersion,
    sniProxyUrl,
    otherClusterAt,
  } = options;
  checkInteger('connectTimeoutMs', connectTimeoutMs, 1, MAX_TIMER_MS);
  checkInteger('requestTimeoutMs', requestTimeoutMs, 1, MAX_TIMER_MS);
  checkInteger('keepAliveMs', keepAliveMs, 1, 30_000);
  checkInteger('maxInFlightBytes', maxInFlightBytes, 1);
  checkInteger('connectionsPerBroker', connectionsPerBroker, 1, 256);
  const serviceUrls = checkServiceUrls(options.serviceUrls);
  const isTls = serviceUrls.some((url) => url.tls);
  const limits = { connectTimeoutMs, requestTimeoutMs, keepAliveMs, maxInFlightBytes, connectionsPerBroker };
  if (listenerName === '') throw new IsthmusError('invalidArgument', 'listenerName is "": a name is not empty');
  const sniProxy = sniProxyUrl === undefined ? undefined : checkSniProxy(sniProxyUrl, isTls);
  const failures = new RepeatedFailures(clock, requestTimeoutMs);
  const addresses = { serviceUrls, isTls, listenerName, sniProxy, otherClusterAt };
  return { ...addresses, tls, clientVersion, token, ...limits, clock, closing, failures };
}

function checkSniProxy(text: string, isTls: boolean): ServiceUrl {
  const url = parseServiceUrl(text);
  if (url?.tls && isTls) return url;
  throw new IsthmusError(
    'invalidArgument',
    `sniProxyUrl ${show(withoutLogin(text))}: it and the service URLs must be pulsar+ssl://host:port`,
  );
}
