/** Makes the units of a load, and checks them. Each message is one line with its key, its number and random text. */
import { createHash } from 'node:crypto';
import type { Load } from './rows.js';

export const KEY_BYTES = 8;
export const LINE_END = 0x0a;
const HEAD_BYTES = KEY_BYTES + 10;
const KEYS = 1_000;
const TEXT = createHash('shake256', { outputLength: 1_000 }).update('race').digest('base64');
/** A server gets about this much from the socket of a busy producer at once. */
const WRITE_BYTES = 65_536;

function lineOf(number: number, { messageBytes }: Load): string {
  const key = `key-${number % KEYS}`.padEnd(KEY_BYTES);
  return `${`${key}${number}`.padEnd(HEAD_BYTES)}${TEXT.slice(HEAD_BYTES, messageBytes - 1)}\n`;
}

export function unitOf(index: number, load: Load): Buffer {
  let text = '';
  for (let i = 0; i < load.messagesInUnit; i++) text += lineOf(index * load.messagesInUnit + i, load);
  return Buffer.from(text, 'latin1');
}

export function unitBytesOf(load: Load): number {
  return load.messagesInUnit * load.messageBytes;
}

/** All units of one topic, in the groups that a producer writes. */
export function* writesOf(load: Load): Generator<Buffer[]> {
  const step = Math.ceil(WRITE_BYTES / unitBytesOf(load));
  for (let first = 0; first < load.units; first += step) {
    yield Array.from({ length: Math.min(step, load.units - first) }, (_, i) => unitOf(first + i, load));
  }
}

/** Throws unless a topic has each message of the load once and unchanged, and the messages of each key in their order. */
export class TopicCheck {
  readonly #load: Load;
  readonly #lastOfKey = new Map<number, number>();
  #last = -1;
  #count = 0;

  constructor(load: Load) {
    this.#load = load;
  }

  add(unit: Uint8Array): void {
    const { messageBytes, destinationSegments } = this.#load;
    const text = Buffer.from(unit.buffer, unit.byteOffset, unit.length).toString('latin1');
    for (let at = 0; at < text.length; at += messageBytes) {
      const number = Number(text.slice(at + KEY_BYTES, at + HEAD_BYTES));
      const last = this.#lastOfKey.get(number % KEYS);
      // Messages in different segments have no order.
      const isInOrder = destinationSegments === 1 ? number === this.#last + 1 : number === nextOfKey(number, last);
      if (!isInOrder) throw new Error(`message ${number} is out of order: the last one of its key was ${last}`);
      if (text.slice(at, at + messageBytes) !== lineOf(number, this.#load)) {
        throw new Error(`message ${number} has changed`);
      }
      this.#lastOfKey.set(number % KEYS, number);
      this.#last = number;
      this.#count++;
    }
  }

  end(): void {
    const expected = this.#load.units * this.#load.messagesInUnit;
    if (this.#count !== expected) throw new Error(`a topic has ${this.#count} messages: expected ${expected}`);
  }
}

function nextOfKey(number: number, last: number | undefined): number {
  return last === undefined ? number % KEYS : last + KEYS;
}
