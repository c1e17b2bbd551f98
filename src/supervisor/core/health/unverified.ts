/** The words in which an audit reports messages that a cluster has deleted before their comparison. */

/** The end of a stored cause. It marks the report as one that ends by itself, so a later version must still know these words. */
const PROBABLY_COPIES = 'Until then it had only stored copies from other clusters, so these were probably copies too';

interface Deletion {
  readonly from: string;
  readonly to: string;
  /** Why the source has deleted the messages, as a sentence without its full stop. */
  readonly why: string;
  /** True if the source receives copies, and nothing shows that an application has written to it. */
  readonly hasOnlySeenCopies: boolean;
}

/** The first messages after a failover look like copies once they are deleted. So those get a report too. */
export function deletionText({ from, to, why, hasOnlySeenCopies }: Deletion): string {
  const deleted = `${from} has deleted messages before the audit compared them`;
  return hasOnlySeenCopies ? `${deleted}. ${why}. ${PROBABLY_COPIES}` : `${deleted}, so ${to} may lack them. ${why}`;
}

/** The source still had the messages, and their copies were not found. */
export function copyDeletionText(to: string): string {
  return `${to} lacks messages, and may have deleted them before the audit compared them. The retention on ${to} is too short for the audit`;
}

export function isAboutCopies(cause: string): boolean {
  return cause.endsWith(PROBABLY_COPIES);
}
