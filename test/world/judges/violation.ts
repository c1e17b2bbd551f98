/** The rules of the judges, each as `judge: what went wrong`. */
export type Rule =
  | 'messages: duplicate'
  | 'messages: duplicate of a deleted copy'
  | 'messages: order'
  | 'messages: unknown'
  | 'messages: lost'
  | 'consumers: unprocessed'
  | 'truth: green'
  | 'truth: silent loss'
  | 'truth: loss shown as a mere restore'
  | 'truth: false alarm'
  | 'truth: false loss'
  | 'truth: false difference'
  | 'progress: stuck'
  | 'progress: no subscription'
  | 'progress: terminated segment'
  | 'progress: layouts'
  | 'progress: cut-over'
  | 'progress: unnamed'
  | 'progress: problem stays'
  | 'leftovers: backlog'
  | 'crash';

export interface Violation {
  readonly rule: Rule;
  readonly text: string;
}
