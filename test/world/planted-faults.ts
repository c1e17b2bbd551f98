/** Errors of one line that no release has had. They measure the reach of the worlds: random seeds must find each. */
import type { SourceChange } from '../mutants/mutants.js';
import type { AnyPlan } from './shrink.js';

/** `from` and `to` are expressions. */
export interface PlantedFault extends SourceChange {
  /** True if it needs the worlds with Pulsar's own replicator. */
  readonly isStandby?: boolean;
  /** False for a plan that cannot show it. Its world is not run. */
  needs?(plan: AnyPlan): boolean;
}

const ENDS = ['killProcess', 'loseHost', 'stopProcess', 'stopAllProcesses', 'killBroker'];

export const PLANTED_FAULTS: readonly PlantedFault[] = [
  {
    what: 'planted: the source is acknowledged up to what was read, not up to what is stored',
    file: 'pulsar/adapter/source/segment-lock.ts',
    from: '[{ ledgerId, entryId }]',
    to: '[later(position, this.handedOut)]',
    // The source must delete what is acknowledged, and a reader must start again.
    needs: ({ mix, happenings }) =>
      mix.policies?.retention?.retentionTimeInMinutes === 0 &&
      mix.broker.entriesPerLedger === 3 &&
      happenings.some(({ kind }) => ENDS.includes(kind)),
  },
  {
    what: 'planted: a read-back drops each page that has only one entry',
    file: 'pulsar/adapter/reading/range.ts',
    from: 'wanted.length > 0',
    to: 'wanted.length > 1',
  },
  {
    what: 'planted: the end of a segment is believed before the layout shows the seal',
    file: 'pulsar/adapter/reading/feed.ts',
    from: 'await this.options.isSealed()',
    to: 'true',
    needs: ({ mix }) => mix.broker.sealMs !== undefined,
  },
  {
    what: 'planted: the follower reads a range (a..b] of acknowledgements as [a..b]',
    file: 'pulsar/adapter/subscriptions/cursors.ts',
    from: 'positionIn(after)',
    to: '{ ...positionIn(after), entryId: positionIn(after).entryId - 1n }',
    isStandby: true,
  },
  {
    what: 'planted: the follower stops within a backlog, and takes the unread rest for markers',
    file: 'pulsar/classic/decide/sync/pass.ts',
    from: 'withoutRanges(covered, visited)',
    to: 'withoutRanges(isAhead ? unseen : covered, visited)',
    isStandby: true,
  },
];

/** With these, one build has each fault while `plant` names it. That saves the builds, and the first slow worlds of each. */
export const PLANTED_CHANGES: readonly SourceChange[] = PLANTED_FAULTS.map((fault) => ({
  ...fault,
  to: `(globalThis.plantedFault === ${JSON.stringify(fault.what)} ? ${fault.to} : ${fault.from})`,
}));

export function plant(fault: PlantedFault | undefined): void {
  Object.assign(globalThis, { plantedFault: fault?.what });
}
