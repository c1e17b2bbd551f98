/** One reason why the replication is not healthy, as a sentence with its cause and its remedy. */

export interface Finding {
  readonly health: 'unhealthy' | 'unknown';
  readonly text: string;
}

export function fault(text: string): Finding {
  return { health: 'unhealthy', text };
}

export function unknown(text: string): Finding {
  return { health: 'unknown', text };
}

/** Ends a sentence, with the cause if it is known. */
export function detail(cause: string | undefined): string {
  return cause === undefined ? '.' : `: ${sentence(cause)}`;
}

export function sentence(text: string): string {
  return text.endsWith('.') ? text : `${text}.`;
}
