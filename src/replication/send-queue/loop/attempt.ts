/** The requests of a copier for one view of the destination. */
import type { CopyAnswer } from '../receiver/messages.js';

export type AttemptOutcome =
  /** The destination already had copies that this loop has sent only once. */
  | { readonly type: 'secondSender' }
  /** The first copy that the destination has not confirmed. */
  | { readonly type: 'refused'; readonly segmentId: number; readonly answer: CopyAnswer }
  /** `alone` is set if the request had only one copy, and no other request was in flight beside it. */
  | { readonly type: 'callFailed'; readonly alone: { readonly cause: unknown; readonly bytes: number } | undefined }
  /** The destination could store nothing at all. */
  | { readonly type: 'unwritable' };

export interface Attempt {
  hasStored: boolean;
  /**
   * Once it is set, no request starts, and the attempt ends with its last response. Such a response can replace the outcome: a refusal
   * replaces `secondSender`, and a failed call replaces each outcome.
   */
  outcome: AttemptOutcome | undefined;
}

export function hasFailed({ outcome }: Attempt): boolean {
  return outcome !== undefined && outcome.type !== 'secondSender';
}
