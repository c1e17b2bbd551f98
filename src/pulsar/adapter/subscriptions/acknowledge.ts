/** Sends acknowledgements through an exclusive consumer, so that the broker stores them. */
import { sharedAbortController, systemClock } from '../../../platform/index.js';
import type { Acknowledgement } from '../../../supervisor/ports/index.js';
import { type AckPosition, type AckType, type Consumer, reasonOf } from '../protocol/index.js';

/** Maximum number of positions in one acknowledgement command. */
const ACK_ENTRIES = 1_000;
/** By default, a broker stores the position of a subscription at most once a second. It stores a later change up to 60 s later. */
const STORE_INTERVAL_MS = 1_200;
export const NEVER: AbortSignal = sharedAbortController().signal;

export function commandsOf({
  upTo,
  entries,
}: Acknowledgement): readonly (readonly [AckType, readonly AckPosition[]])[] {
  const commands: (readonly [AckType, readonly AckPosition[]])[] = upTo === undefined ? [] : [['cumulative', [upTo]]];
  const positions = entries.map(({ position, ackSet }) => (ackSet === undefined ? position : { ...position, ackSet }));
  for (let i = 0; i < positions.length; i += ACK_ENTRIES)
    commands.push(['individual', positions.slice(i, i + ACK_ENTRIES)]);
  return commands;
}

/** Brokers refuse an `upTo` that is acknowledged already. `place` names the segment in errors. */
export async function acknowledgeOn(
  consumer: Consumer | undefined,
  acknowledgement: Acknowledgement,
  place: string,
): Promise<void> {
  const commands = commandsOf(acknowledgement);
  for (const [index, command] of commands.entries()) {
    // Delay the last command until the broker stores the position again. It then stores the earlier commands too.
    if (index > 0 && index === commands.length - 1) await systemClock.sleep(STORE_INTERVAL_MS, NEVER);
    const result = await consumer?.ackAnswered(...command);
    if (result?.type === 'answered') continue;
    throw new Error(`${place}: ${result === undefined ? 'it is not locked' : reasonOf(result)}`);
  }
}
