/** JavaScript has no compiler that refuses a removed option, and a call that ignored one would do something else in silence. */
import { IsthmusError } from '../modules/errors.js';

const REMOVED = {
  pulsarSource: { subscriptions: 'call it requests', startAt: 'pass it to createReplicator' },
  pulsarRemote: { ensurePin: 'call it requests' },
  observeReplication: { provisioning: 'use topicCreators' },
  createRemoteSender: { isSecure: 'use security' },
  attach: { lanes: 'call it queues', dryRun: 'call test instead of attach' },
} as const;

/** Throws `invalidArgument`, with the replacement, if the options have a value for a removed one. */
export function refuseRemovedOptions(callee: keyof typeof REMOVED, options: object): void {
  for (const [name, step] of Object.entries(REMOVED[callee])) {
    if (Reflect.get(options, name) !== undefined)
      throw new IsthmusError('invalidArgument', `${callee} has no option ${name}: ${step}`);
  }
}
