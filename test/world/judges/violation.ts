/** The rules of the judges, each as `judge: what went wrong`. */
export type Rule =
  | 'messages: duplicate'
  | 'messages: duplicate of a deleted copy'
  | 'messages: order'
  | 'messages: unknown'
  | 'messages: lost'
  | 'messages: schema'
  | 'commands: check changes'
  | 'commands: pause'
  | 'commands: undo'
  | 'commands: attributes'
  | 'consumers: unprocessed'
  | 'truth: green'
  | 'truth: silent loss'
  | 'truth: loss shown as a mere restore'
  | 'truth: false alarm'
  | 'truth: false loss'
  | 'truth: false difference'
  | 'truth: false fault'
  | 'progress: stuck'
  | 'progress: command'
  | 'progress: address'
  | 'progress: no subscription'
  | 'progress: terminated segment'
  | 'progress: layouts'
  | 'progress: cut-over'
  | 'progress: unnamed'
  | 'progress: problem stays'
  | 'leftovers: backlog'
  | 'leftovers: after the end'
  | 'crash';

export interface Violation {
  readonly rule: Rule;
  readonly text: string;
}
