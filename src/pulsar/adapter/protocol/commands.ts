/** Encodes and decodes commands, and finds the request, producer or consumer that a command is for. */
import { COMMANDS } from './command-fields.js';
import { decode, encode, type Message } from './protobuf.js';
import type { BrokerRefusal, Closed, EntryPosition, Refusal } from './types.js';

/** A received command: only the field with the name of the command is defined. */
export type BaseCommand = Message<typeof COMMANDS>;

type Bodies = Omit<BaseCommand, 'type'>;

/** A command to encode: an object whose only key is the name of the command. */
export type Command = { [Name in keyof Bodies]-?: Record<Name, NonNullable<Bodies[Name]>> }[keyof Bodies];

/** By command: its two fields. Looking for each of the others would take longer than the encoding. */
const OWN_FIELDS = new Map(
  Object.entries(COMMANDS).map(([name, field]) => [name, { type: COMMANDS.type, [name]: field } as typeof COMMANDS]),
);

export function encodeCommand(command: Command): Uint8Array {
  const [name] = Object.keys(command) as [keyof Bodies];
  return encode(OWN_FIELDS.get(name) ?? COMMANDS, { type: COMMANDS[name].number, ...command });
}

/** Throws if the bytes are not a command. */
export function decodeCommand(bytes: Uint8Array): BaseCommand {
  return decode(COMMANDS, bytes);
}

/** The commands that answer a request. ERROR can answer every request. */
const ANSWERS = [
  'success',
  'error',
  'producerSuccess',
  'lookupResponse',
  'lastMessageId',
  'getSchemaResponse',
  'getOrCreateSchemaResponse',
  'ackResponse',
  'findCoordinatorResponse',
] as const;

export type AnswerName = Exclude<(typeof ANSWERS)[number], 'error'>;

/** Returns the id of the request that a command answers; undefined if it answers none. */
export function answeredRequest(command: BaseCommand): bigint | undefined {
  const name = ANSWERS.find((answer) => command[answer] !== undefined);
  return name && command[name]?.requestId;
}

/** Returns the id of the producer, consumer, session or watch that a command is for; undefined if it is for none. */
export function addressee(command: BaseCommand): bigint | undefined {
  return (
    (command.sendError ?? command.closeProducer)?.producerId ??
    (command.reachedEndOfTopic ?? command.closeConsumer)?.consumerId ??
    command.layoutUpdate?.sessionId ??
    command.watchTopicsUpdate?.watchId
  );
}

/** Returns the position in a command. A ledger id of -1 means that there is no position. */
export function positionOf(id: EntryPosition | undefined): EntryPosition | undefined {
  return id === undefined || id.ledgerId < 0n ? undefined : { ledgerId: id.ledgerId, entryId: id.entryId };
}

export function refused(code: number, message = ''): BrokerRefusal {
  return { type: 'refused', code, message };
}

export function unreachable(reason: string): Refusal {
  return { type: 'unreachable', reason };
}

/** Returns the reason why a request was refused, or why a producer or consumer has ended, as a text for operators. */
export function reasonOf(ended: Closed | Refusal): string {
  if (ended.type === 'closedByBroker') return 'closed by the broker';
  return ended.type === 'refused' ? `${ended.message} (error ${ended.code})` : ended.reason;
}
