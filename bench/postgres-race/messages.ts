/** The messages of a load. Both contenders get the same bytes, and the bytes do not compress. */
import { randomBytes } from 'node:crypto';
import type { Log } from './logs/log.js';

export interface Load {
  readonly topics: number;
  /** For each topic. */
  readonly messages: number;
  readonly messageBytes: number;
  /** The most messages in one transaction of the producer. */
  readonly perWrite: number;
}

/** It is larger than the window of each compression of PostgreSQL. Its length is a prime, so that the slices repeat late. */
const NOISE = randomBytes(16_777_213);
const WRITERS = 8;

export const topicName = (topic: number): string => `topic-${topic}`;

/** A message begins with the number of its topic and its own number. */
export function messageOf(topic: number, index: number, bytes: number): Buffer {
  const start = ((topic * 7_919 + index) * bytes) % (NOISE.length - bytes);
  const message = Buffer.from(NOISE.subarray(start, start + bytes));
  message.writeUInt32BE(topic, 0);
  message.writeUInt32BE(index, 4);
  return message;
}

/** The last topic is written alone, so the last message is also the last one to commit. */
export async function fill(log: Log, { topics, messages, messageBytes, perWrite }: Load): Promise<void> {
  async function fillTopic(topic: number): Promise<void> {
    for (let first = 0; first < messages; first += perWrite) {
      const length = Math.min(perWrite, messages - first);
      const write = Array.from({ length }, (_, i) => messageOf(topic, first + i, messageBytes));
      await log.append(topicName(topic), write);
    }
  }
  await forEachTopic(topics - 1, fillTopic);
  await fillTopic(topics - 1);
}

/** Rejects if the count, the order or the content of the messages is wrong. `countOf` returns the expected count of a topic. */
export async function check(log: Log, load: Load, countOf = (_topic: number) => load.messages): Promise<void> {
  await forEachTopic(load.topics, async (topic) => {
    let index = 0;
    for await (const page of log.read(topicName(topic))) {
      for (const message of page) {
        if (!messageOf(topic, index, load.messageBytes).equals(message)) {
          throw new Error(`message ${index} of ${topicName(topic)} differs from the message that was written`);
        }
        index++;
      }
    }
    if (index !== countOf(topic)) {
      throw new Error(`expected ${countOf(topic)} messages in ${topicName(topic)}, found ${index}`);
    }
  });
}

async function forEachTopic(topics: number, work: (topic: number) => Promise<void>): Promise<void> {
  const remaining = Array(topics).keys();
  const workers = Array.from({ length: WRITERS }, async () => {
    for (const topic of remaining) await work(topic);
  });
  await Promise.all(workers);
}
