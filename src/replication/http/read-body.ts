import type { IncomingMessage } from 'node:http';
import { finished } from 'node:stream';

/**
 * Returns the body of a request or a response. Returns undefined as soon as its declared or its received length exceeds `maxBytes`,
 * and leaves the connection open. Rejects if the connection breaks.
 */
export function readBody(message: IncomingMessage, maxBytes: number): Promise<Buffer | undefined> {
  return new Promise((resolve, reject) => {
    if (Number(message.headers['content-length']) > maxBytes) return resolve(undefined);
    const chunks: Buffer[] = [];
    let length = 0;
    const take = (chunk: Buffer): void => {
      length += chunk.length;
      if (length <= maxBytes) {
        chunks.push(chunk);
        return;
      }
      chunks.length = 0;
      resolve(undefined);
    };
    message.on('data', take).resume();
    finished(message, (error) => (error ? reject(error) : resolve(Buffer.concat(chunks.splice(0)))));
  });
}
