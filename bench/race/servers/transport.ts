/** Requests over one TCP connection for each direction. The receiver connects, as a leaf node of NATS does. Nothing reconnects. */
import { connect, type Socket } from 'node:net';
import type { Receive } from 'isthmus/replication';
import { LOOPBACK } from '../loopback.js';
import type { Batch } from './batch.js';
import { FrameReader, writeFrame } from './frames.js';

export function senderOn(socket: Socket): Receive<Batch> {
  const waiting = new Map<number, (response: string) => void>();
  const reader = new FrameReader(async ({ id, text }) => {
    waiting.get(id)?.(text);
    waiting.delete(id);
  });
  socket.on('data', (chunk: Buffer) => reader.copyFrom(chunk)).on('error', ignoreReset);

  let lastId = 0;
  return ({ header, batches }) =>
    new Promise((resolve) => {
      waiting.set(++lastId, resolve);
      writeFrame(socket, { id: lastId, text: header, batches });
    });
}

/** Answers the requests of the cluster `from`, which listens on this port. */
export function receiveFrom(from: string, port: number, receive: Receive<Batch>): void {
  const reader = new FrameReader(async ({ id, text, batches }) => {
    writeFrame(socket, { id, text: await receive({ from, header: text, batches }), batches: [] });
  });
  function callback(bytes: number): boolean {
    reader.advance(bytes);
    return true;
  }
  const socket = connect({ host: LOOPBACK, port, noDelay: true, onread: { buffer: () => reader.space(), callback } });
  socket.on('error', ignoreReset);
}

/** The end of a trial resets the connection. */
function ignoreReset(): void {}
