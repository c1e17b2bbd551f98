/** Says what a repair has done when a signal ends it. A repair can be killed at any moment, so it has nothing to clean up. */
import { constants } from 'node:os';
import type { Session } from '../../operate/session.js';
import type { Print } from '../../output.js';
import { plural } from '../../status/index.js';

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

export async function withInterruptionReport<T>(session: Session, print: Print, work: () => Promise<T>): Promise<T> {
  const stopListening = () => {
    for (const signal of SIGNALS) process.off(signal, onSignal);
  };
  const onSignal = (signal: NodeJS.Signals | undefined) => {
    // A closed output pipe emits the event without a signal. The repair then runs to its end.
    if (signal === undefined) return;
    print.error(interruptionText(session));
    stopListening();
    // A shell stops its script only if the process has died of the signal. The first process of a container ignores that.
    process.kill(process.pid, signal);
    process.exit(128 + constants.signals[signal]);
  };
  for (const signal of SIGNALS) process.on(signal, onSignal);
  return work().finally(stopListening);
}

function interruptionText({ call, sentAgain }: Session): string {
  if (call['dry-run']) return 'the dry run of the repair was interrupted. Nothing was sent';
  return `the repair was interrupted, with ${plural(sentAgain, 'message')} sent again so far. Sends that were under way can still be stored. To send the rest, repeat the command: it skips the copies that the destination stores`;
}
