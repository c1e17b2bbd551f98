/** Each message is a short text that no other write has. It can be found in any bytes, without knowing how they are packed. */

export interface MessageId {
  readonly origin: string;
  readonly producer: string;
  /** It rises with each write of the producer. */
  readonly number: number;
}

const PATTERN = /<([a-z]+) ([a-z]+) (\d+)>/g;

export function textOf({ origin, producer, number }: MessageId): string {
  return `<${origin} ${producer} ${number}>`;
}

export function messagesIn(bytes: Buffer): MessageId[] {
  const matches = [...bytes.toString('latin1').matchAll(PATTERN)];
  return matches.map(([, origin = '', producer = '', number]) => ({ origin, producer, number: Number(number) }));
}
