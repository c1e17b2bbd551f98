/**
 * Decides whether isthmus may delete a mirror, or give up its messages. A blocked producer is visible and can be freed, but a deleted
 * message cannot be brought back. So isthmus destroys nothing by itself while a fact is unknown.
 */

export type Fact = 'yes' | 'no' | 'unknown';

export interface MirrorFacts {
  /** This installation has created the mirror, and nothing else keeps it current. */
  readonly isOurs: Fact;
  /** No application has used the mirror. */
  readonly isUnused: Fact;
}

export type MirrorLoss =
  | (MirrorFacts & { readonly type: 'deletion' })
  /** `quotaBlocks`: the backlog is near a quota that refuses producers when it is full. */
  | (MirrorFacts & { readonly type: 'givingUp'; readonly quotaBlocks: Fact });

/** `unproven`: only an operator can allow the loss, after a question that names it. */
export type LossVerdict = 'allowed' | 'unproven' | 'refused';

export function judgeLoss(loss: MirrorLoss): LossVerdict {
  const facts = [loss.isOurs, loss.isUnused];
  if (loss.type === 'givingUp') facts.push(loss.quotaBlocks);
  if (facts.includes('no')) return 'refused';
  return facts.includes('unknown') ? 'unproven' : 'allowed';
}
