/** Mutants that take the name of a producer, a cluster or a server on trust. */
import type { TestedMutant } from './mutants.js';

export const IDENTITY_MUTANTS: readonly TestedMutant[] = [
  {
    what: 'identity: a used number always counts as a retry',
    file: 'supervisor/adapters/storage/producer.ts',
    from: 'if (reuse !== undefined) refused',
    to: 'if (false) refused',
    test: 'supervisor/adapters/storage/shared-producer-name.test.ts',
  },
  {
    what: 'identity: a name forgets that it has reused a number',
    file: 'supervisor/adapters/storage/fingerprints.ts',
    from: 'this.putFirst({ reusedUpTo: last });',
    to: '',
    test: 'supervisor/adapters/storage/used-numbers.test.ts',
  },
  {
    what: 'identity: a later send of the same process replaces a receipt that is still needed',
    file: 'supervisor/adapters/storage/broker-receipts.ts',
    from: ' || this.needed.has(other)',
    to: '',
    test: 'supervisor/adapters/storage/lost-response.test.ts',
  },
  {
    what: 'identity: a cluster takes the requests for another',
    file: 'supervisor/adapters/http/exchange-handler.ts',
    from: 'checkDestination(request.headers, cluster);',
    to: '',
    test: 'supervisor/adapters/http/destination.test.ts',
  },
  {
    what: 'identity: a burst replaces the checksum of a clone',
    file: 'supervisor/copies/window-remote.ts',
    from: 'if (isDoubted) return',
    to: 'if (false) return',
    test: 'supervisor/adapters/storage/identities.test.ts',
  },
  {
    what: 'identity: a recreated destination gets no earlier copies',
    file: 'supervisor/runtime/restores/lost-copies.ts',
    from: 'return !hasPrunedFirst(layout) && isRemoteReplaced(layout, this.record);',
    to: 'return false;',
    test: 'supervisor/adapters/storage/identities.test.ts',
  },
  {
    what: 'identity: a topic that no leader replicates is not reported',
    file: 'supervisor/runtime/supervisor/health.ts',
    from: 'add(() => this.unattended.conditions());',
    to: '',
    test: 'supervisor/adapters/storage/identities.test.ts',
  },
  {
    what: 'identity: a connection stays with the former primary',
    file: 'platform/postgres/primary.ts',
    from: 'systemClock.now() - this.#probedAtMs >= PROBE_EVERY_MS',
    to: 'false',
    test: 'platform/postgres/switchover.test.ts',
  },
];
