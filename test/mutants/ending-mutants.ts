/** Each mutant takes out a warning or a refusal around the beginning and the end of copying. */
import type { TestedMutant } from './mutants.js';

const ENDING = 'pulsar/cli/commands/cutover/ending.slow.test.ts';
const NAMES = 'pulsar/adapter/admin/misread-names.slow.test.ts';
const CHECK = 'pulsar/cli/commands/check/check-scalable.slow.test.ts';

export const ENDING_MUTANTS: readonly TestedMutant[] = [
  {
    what: 'ending: a stop lifts the fence in silence',
    file: 'pulsar/adapter/move/fence.ts',
    from: 'this.context.onFenceLifted?.(stage);',
    to: 'void stage;',
    test: ENDING,
    title: 'the process stops',
  },
  {
    what: 'ending: a cut-over names no next step',
    file: 'pulsar/cli/jobs.ts',
    from: 'print.log(oneLine(next));',
    to: 'void next;',
    test: ENDING,
    title: 'each step of a migration',
  },
  {
    what: 'ending: a request for a misread name reaches the other topic',
    file: 'pulsar/adapter/admin/admin.ts',
    from: 'send(misread.value ? topicPath(plain(topic)) : path)',
    to: 'send(path)',
    test: NAMES,
    title: 'After an upgrade',
  },
  {
    what: 'ending: a source keeps messages for a refused name',
    file: 'pulsar/adapter/connection/retain.ts',
    from: 'if (required(await admin.misreads(topic), topic)) return false;',
    to: '',
    test: NAMES,
    title: 'refuses a misread name',
  },
  {
    what: 'ending: check is silent about the history of a migrated topic',
    file: 'pulsar/adapter/check/legacy-history.ts',
    from: "startAt !== 'latest';",
    to: 'false;',
    test: CHECK,
    title: 'has a history',
  },
  {
    what: 'ending: check is silent about merges that stop',
    file: 'pulsar/adapter/check/scaling.ts',
    from: 'if (!isTuned) return stopped;',
    to: 'if (!isTuned) return [];',
    test: CHECK,
    title: 'switched off',
  },
];
