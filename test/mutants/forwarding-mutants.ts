/** Deliberate bugs in forwarding, each with the test that then fails. */
import type { TestedMutant } from './mutants.js';

export const FORWARDING_MUTANTS: readonly TestedMutant[] = [
  {
    what: 'forwarding: a segment takes a span after a gap',
    file: 'modules/forwarding/admit-span.ts',
    from: 'if (has < after || isQuestion)',
    to: 'if (isQuestion)',
    test: 'modules/forwarding/interleavings.slow.test.ts',
    title: 'every order',
  },
  {
    what: 'forwarding: a partition is copied verbatim to another number of partitions',
    file: 'modules/forwarding/divide.ts',
    from: ' && sourcePartitions === partitions',
    to: '',
    test: 'modules/forwarding/forwarding.test.ts',
    title: 'by its key',
  },
  {
    what: 'forwarding: each batch reads the layout for itself',
    file: 'modules/forwarding/targets.ts',
    from: 'pending ??=',
    to: 'pending =',
    test: 'modules/forwarding/forwarding.test.ts',
    title: 'once for all clients',
  },
  {
    what: 'forwarding: an idle segment is never checked',
    file: 'modules/forwarding/copier.ts',
    from: 'run.every(this.shared.checkEveryMs, () => this.#check());',
    to: '',
    test: 'modules/forwarding/forward-log.test.ts',
    title: 'while the log is idle',
  },
  {
    what: 'forwarding: a new pipeline begins a forgotten source anew',
    file: 'modules/forwarding/opener.ts',
    from: '!this.#wasKnown ||',
    to: 'true ||',
    test: 'modules/forwarding/forward-log.test.ts',
    title: 'forgets the source',
  },
  {
    what: 'forwarding: a log ends without a last check',
    file: 'modules/forwarding/copier.ts',
    from: 'this.#checkSegments(pipeline);\n    await flush();',
    to: '',
    test: 'modules/forwarding/forward-log.test.ts',
    title: 'does not end before',
  },
  {
    what: 'forwarding: reading ignores its limit',
    file: 'modules/forwarding/budget.ts',
    from: 'if (this.#used >= this.limit) break;',
    to: '',
    test: 'modules/forwarding/forward-log.test.ts',
    title: 'up to its limit',
  },
  {
    what: 'forwarding: a lane keeps its depth after a gap',
    file: 'modules/forwarding/lane.ts',
    from: 'this.#sinceGap = 0;',
    to: '',
    test: 'modules/forwarding/forward-log.test.ts',
    title: 'maxJoinedBytes',
  },
];
