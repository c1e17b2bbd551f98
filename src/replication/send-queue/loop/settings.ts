/** Checks the arguments of `replicateTopic`, and fills in the defaults. */
import { checkFunctions, checkInteger, checkObject, checkSignal, refuseArgument } from '../../../modules/errors.js';
import { TICK_MS } from '../../../modules/tasks/index.js';
import type { ReplicateTopicOptions, ReplicationDestination, ReplicationSource } from './ports.js';

/** The size that a copy counts for its offer and its other fields. A batch in memory counts as much for its bookkeeping. */
export const COPY_BYTES = 256;

/** With one request in flight, this fills 80 % of a link of 100 Mbit/s and 40 ms. As base64, it stays under the 4 MB of gRPC. */
const DEFAULT_REQUEST_BYTES = 2.5 * 2 ** 20;

/** Enough for a request every 10 ms on a link of 150 ms. */
export const REQUESTS_IN_FLIGHT = 16;

export interface Limits {
  readonly maxRequestBytes: number;
  /** True if the host has set `maxRequestBytes`. */
  readonly isRequestLimitStrict: boolean;
  readonly maxBytesInFlight: number;
  readonly maxReplicaLagMs: number;
}

export interface Settings extends Limits {
  readonly destinationCluster: string;
  readonly maxRequestsInFlight: number;
  readonly checkEveryMs: number;
}

type Options = ReplicateTopicOptions<unknown, unknown>;

/** True if a request of this size is above a limit that the host has set. */
export function isForbidden({ isRequestLimitStrict, maxRequestBytes }: Settings, bytes: number): boolean {
  return isRequestLimitStrict && bytes > maxRequestBytes;
}

export function checkPorts<Data>(source: ReplicationSource<Data>, destination: ReplicationDestination<Data>): void {
  checkHostObject('source', source, ['layout', 'read', 'loadProgress', 'saveProgress']);
  if (typeof source.cluster !== 'string' || source.cluster === '') {
    refuseArgument('source.cluster', source.cluster, 'the name of this cluster');
  }
  checkHostObject('destination', destination, ['describe', 'store']);
}

export function settingsOf<Data, Message>(
  options: ReplicateTopicOptions<Data, Message>,
  sourceCluster: string,
): Settings & { readonly pollMs: number } {
  checkHost(options);
  const { destinationCluster, format } = options;
  checkHostObject('options.format', format, ['decode', 'encode', 'sizeOf']);
  if (typeof destinationCluster !== 'string' || ['', sourceCluster].includes(destinationCluster)) {
    refuseArgument('options.destinationCluster', destinationCluster, 'the name of another cluster');
  }
  return {
    ...limitsOf(options, 16 * 2 ** 20),
    destinationCluster,
    maxRequestsInFlight: checkInteger('maxRequestsInFlight', options.maxRequestsInFlight ?? REQUESTS_IN_FLIGHT, 1, 64),
    pollMs: checkInteger('pollMs', options.pollMs ?? TICK_MS, TICK_MS),
    checkEveryMs: checkInteger('checkEveryMs', options.checkEveryMs ?? 10_000, TICK_MS),
  };
}

export function checkHost(options: Pick<Options, 'wait' | 'onError' | 'budget' | 'signal'>): void {
  checkHostObject('options', options, ['wait', 'onError']);
  const { budget, signal } = options;
  if (budget !== undefined) checkHostObject('options.budget', budget, ['acquire', 'release']);
  checkSignal(signal);
}

export function limitsOf(
  options: Pick<Options, 'maxRequestBytes' | 'maxBytesInFlight' | 'maxReplicaLagMs'>,
  defaultBytesInFlight: number,
): Limits {
  const { maxRequestBytes, maxBytesInFlight, maxReplicaLagMs } = options;
  return {
    maxRequestBytes: checkInteger('maxRequestBytes', maxRequestBytes ?? DEFAULT_REQUEST_BYTES, 2 * COPY_BYTES),
    isRequestLimitStrict: maxRequestBytes !== undefined,
    maxBytesInFlight: checkInteger('maxBytesInFlight', maxBytesInFlight ?? defaultBytesInFlight, 1),
    maxReplicaLagMs: checkInteger('maxReplicaLagMs', maxReplicaLagMs ?? 60_000),
  };
}

export function checkHostObject<Owner>(name: string, owner: Owner, members: readonly (keyof Owner & string)[]): void {
  checkObject(name, owner);
  checkFunctions(name, owner, ...members);
}
