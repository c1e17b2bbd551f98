/** Each mutant takes out a warning or a refusal around the beginning and the end of copying. */
import type { TestedMutant } from './mutants.js';

const ENDING = 'cli/commands/cutover/ending.slow.test.ts';
const NAMES = 'adapters/pulsar/admin/misread-names.slow.test.ts';
const CHECK = 'cli/commands/check/check-scalable.slow.test.ts';

export const ENDING_MUTANTS: readonly TestedMutant[] = [
  {
    what: 'ending: a stop lifts the fence in silence',
    file: 'adapters/pulsar/move/fence.ts',
    from: 'this.context.onFenceLifted?.(stage);',
    to: 'void stage;',
    test: ENDING,
    title: 'the process stops',
  },
  {
    what: 'ending: a cut-over names no next step',
    file: 'cli/jobs.ts',
    from: 'print.log(oneLine(next));',
    to: 'void next;',
    test: ENDING,
    title: 'each step of a migration',
  },
  {
    what: 'ending: a request for a misread name reaches the other topic',
    file: 'adapters/pulsar/admin/admin.ts',
    from: 'send(misread.value ? topicPath(plain(topic)) : path)',
    to: 'send(path)',
    test: NAMES,
    title: 'After an upgrade',
  },
  {
    what: 'ending: a source keeps messages for a refused name',
    file: 'adapters/pulsar/connection/retain.ts',
    from: 'if (required(await admin.misreads(topic), topic)) return false;',
    to: '',
    test: NAMES,
    title: 'refuses a misread name',
  },
  {
    what: 'ending: check is silent about the history of a migrated topic',
    file: 'adapters/pulsar/check/legacy-history.ts',
    from: "startAt === 'earliest';",
    to: 'false;',
    test: CHECK,
    title: 'has a history',
  },
  {
    what: 'ending: check is silent about merges that stop',
    file: 'adapters/pulsar/check/scaling.ts',
    from: 'if (!isTuned) return stopped;',
    to: 'if (!isTuned) return [];',
    test: CHECK,
    title: 'switched off',
  },
];
