/** Chooses how a command treats the clients of applications. */
import { IsthmusError } from '../../../modules/errors.js';
import type { Clock } from '../../ports/index.js';
import type { ClientOptions, ClientTreatment } from './client-treatment.js';
import { isUnfinished, type LoadedMember } from './members.js';
import { RestartedClients } from './restarted-clients.js';
import { SwitchedClients } from './switched-clients.js';

/** Throws if an interrupted command may have closed the address, and this one could not open it. */
export function treatmentOf(
  members: readonly LoadedMember[],
  options: ClientOptions & { readonly clock: Clock; readonly signal: AbortSignal },
): ClientTreatment {
  const { switchAddress, onStep } = options;
  if (switchAddress !== undefined) return new SwitchedClients(switchAddress, options);
  if (!members.some(({ group }) => isUnfinished(group) && group?.keepsClients)) return new RestartedClients(onStep);
  throw new IsthmusError(
    'invalidOperation',
    'an interrupted cut-over may have closed the address of the clients. To open it, keep the clients running',
  );
}
