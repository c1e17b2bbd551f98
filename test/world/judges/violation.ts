import type { KnownFault } from '../known-faults.js';

/** The rules of the judges, each as `judge: what went wrong`. */
export type Rule =
  | 'messages: duplicate'
  | 'messages: duplicate of a deleted copy'
  | 'messages: order'
  | 'messages: unknown'
  | 'messages: lost'
  | 'messages: given up'
  | 'messages: schema'
  | 'messages: producer name'
  | 'commands: check changes'
  | 'commands: pause'
  | 'commands: undo'
  | 'commands: attributes'
  | 'commands: a reading one changes'
  | 'commands: a refused one changes'
  | 'harm: message'
  | 'harm: producers'
  | 'consumers: unprocessed'
  | 'consumers: not stopped'
  | 'consumers: switched without a message'
  | 'standby: repeats'
  | 'standby: marker stays'
  | 'standby: expired'
  | 'standby: locked out'
  | 'truth: green'
  | 'truth: silent loss'
  | 'truth: loss shown as a mere restore'
  | 'truth: false alarm'
  | 'truth: false loss'
  | 'truth: false difference'
  | 'truth: false fault'
  | 'truth: false refusal'
  | 'truth: too few repeats'
  | 'truth: too little compared'
  | 'truth: dry run'
  | 'truth: check'
  | 'progress: stuck'
  | 'progress: command'
  | 'progress: audit'
  | 'progress: address'
  | 'progress: no subscription'
  | 'progress: terminated segment'
  | 'progress: layouts'
  | 'progress: cut-over'
  | 'progress: unnamed'
  | 'progress: problem stays'
  | 'leftovers: backlog'
  | 'leftovers: after the end'
  | 'memory: over the budget'
  | 'memory: not returned'
  | 'crash';

export interface Violation {
  readonly rule: Rule;
  readonly text: string;
  /** Present if the world shows the whole condition of a known fault. */
  readonly known?: KnownFault | undefined;
}
