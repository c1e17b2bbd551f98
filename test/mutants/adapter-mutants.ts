/** Mutants of the Pulsar adapter that stop a direction for good, and mutants of the PostgreSQL destination. */

import { ADVICE_MUTANTS } from './advice-mutants.js';
import type { TestedMutant } from './mutants.js';
import { POSTGRES_MUTANTS } from './postgres-mutants.js';

const REPEATED = 'pulsar/adapter/protocol/repeated-failures.test.ts';

export const ADAPTER_MUTANTS: readonly TestedMutant[] = [
  ...POSTGRES_MUTANTS,
  ...ADVICE_MUTANTS,
  {
    what: 'adapter: a close that overtakes the answer to Subscribe is ignored',
    file: 'pulsar/adapter/protocol/topic-endpoint.ts',
    from: 'if (this.wasClosedWhileOpening) {',
    to: 'if (false) {',
    test: REPEATED,
  },
  {
    what: 'adapter: a consumer whose requests keep failing is not replaced',
    file: 'pulsar/adapter/protocol/topic-endpoint.ts',
    from: 'if (replacesEndpoint) {',
    to: 'if (false) {',
    test: REPEATED,
  },
  {
    what: 'adapter: a connection on which a request keeps failing is not replaced',
    file: 'pulsar/adapter/protocol/repeated-failures.ts',
    from: 'connection.isRetired = true;',
    to: 'void connection;',
    test: REPEATED,
  },
  {
    what: 'adapter: a subscription is created at the start of a terminated segment without entries',
    file: 'pulsar/adapter/admin/subscribing.ts',
    from: 'terminated === true && storageSize === 0 && !isThere',
    to: 'false',
    test: 'pulsar/adapter/admin/subscribing.test.ts',
  },
  {
    what: 'adapter: the pin is registered on the topic after a failed Subscribe',
    file: 'pulsar/adapter/remote/pin.ts',
    from: 'throw new NotSubscribed(opened);',
    to: 'return undefined;',
    test: 'pulsar/adapter/remote/remote.test.ts',
  },
  {
    what: 'adapter: a state topic that no direction uses is not connected',
    file: 'pulsar/adapter/cluster/state-watch.ts',
    from: 'state.connectSoon();',
    to: '',
    test: 'pulsar/adapter/state/restored-state.test.ts',
  },
  {
    what: 'adapter: after a restore, the cursor of a deleted segment cannot be closed',
    file: 'pulsar/adapter/state/cursors.ts',
    from: 'last !== undefined && isEarlierRecord(record, last)',
    to: 'false',
    test: 'pulsar/adapter/state/restored-state.test.ts',
  },
];
