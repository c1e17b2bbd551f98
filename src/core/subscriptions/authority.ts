/**
 * Who may acknowledge what. A cursor does not say who has moved it, and an acknowledgement cannot be undone. So there are two rules:
 *
 * 1. A mirror gets everything from the active cluster, also expiries and a cleared backlog.
 * 2. Every other subscription gets only what consumers have processed, and nothing that an operator has rewound.
 */

export interface Authority {
  /** True if isthmus has created the destination's subscription or an operator has declared it a standby, and no consumer has used it since. */
  readonly isMirror: boolean;
  /** True if the source is the active cluster of the subscription. */
  readonly isFromActive: boolean;
  /** True if an operator has agreed to a switch that acknowledges messages without evidence. */
  readonly isConfirmed: boolean;
}

/** Which acknowledgements of the source the destination may get. */
export type Grant = 'everything' | 'processed';

export function grantOf({ isMirror, isFromActive, isConfirmed }: Authority): Grant {
  return isConfirmed || (isMirror && isFromActive) ? 'everything' : 'processed';
}
