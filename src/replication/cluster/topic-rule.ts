/** Asks the rule of a peer about one topic. A rule that fails admits nothing, and excludes nothing. */
import { refuseArgument, show } from '../../modules/errors.js';
import type { TopicRule } from './options.js';

export type Admission =
  | { readonly type: 'admitted' | 'excluded' }
  /** The peer must not get the topic, and can still need its batches. */
  | { readonly type: 'unknown'; readonly cause: unknown };

/** Stands for a rule that this process has not been given. */
export const MISSING_RULE: TopicRule = () => {
  throw new Error('this process has not been given the rule of the peer');
};

/** A peer without a rule gets all topics. */
export function admissionOf(rule: TopicRule | undefined, name: string): Admission {
  if (rule === undefined) return { type: 'admitted' };
  try {
    const result = rule(name);
    if (typeof result !== 'boolean') refuseArgument(`the result of topics(${show(name)})`, result, 'true or false');
    return { type: result ? 'admitted' : 'excluded' };
  } catch (cause) {
    return { type: 'unknown', cause };
  }
}

export function admits(rule: TopicRule | undefined, name: string): boolean {
  return rule !== MISSING_RULE && admissionOf(rule, name).type === 'admitted';
}
