/**
 * A stub Pulsar broker that stores nothing. The model of a broker would parse and keep each entry, and so be slower than the client
 * that is measured. The stub runs in a separate process, and sends its address to the parent process.
 * Arguments: the number of entries in the topic `source`, and the size of each entry in bytes.
 */
import { createServer, type Socket } from 'node:net';
import { type Command, decodeCommand, encodeCommand } from '../../src/pulsar/adapter/protocol/commands.js';
import { FrameDecoder } from '../../src/pulsar/adapter/protocol/frames.js';
import { singleEntry } from '../entries.js';

const [ENTRIES = 0, entryBytes = 0] = process.argv.slice(2).map(Number);
const entry = singleEntry(entryBytes);
const readers = new Map<bigint, { isSource: boolean; sent: number; acknowledged: bigint }>();
let stored = 0n;

function frame(command: Command, bytes: Uint8Array = new Uint8Array(0)): Buffer {
  const encoded = encodeCommand(command);
  const sizes = Buffer.alloc(8);
  sizes.writeUInt32BE(4 + encoded.length + bytes.length, 0);
  sizes.writeUInt32BE(encoded.length, 4);
  return Buffer.concat([sizes, encoded, bytes]);
}

function serve(socket: Socket, url: string): void {
  let answers: Buffer[] = [];
  const say = (command: Command, bytes?: Uint8Array) => answers.push(frame(command, bytes));
  const decoder = new FrameDecoder(10_000_000, (bytes, start, commandEnd) => {
    const command = decodeCommand(bytes.subarray(start, commandEnd));
    const { lookup, producer, send, subscribe, flow, ack, getLastMessageId, closeConsumer, closeProducer } = command;
    const featureFlags = { supportsScalableTopics: true };
    if (command.connect)
      say({ connected: { serverVersion: 'bench', protocolVersion: 21, maxMessageSize: 5 << 20, featureFlags } });
    if (command.ping) say({ pong: {} });
    if (lookup) say({ lookupResponse: { requestId: lookup.requestId, response: 1, brokerServiceUrl: url } });
    if (producer)
      say({ producerSuccess: { requestId: producer.requestId, producerName: producer.producerName || 'p' } });
    if (send) {
      const { producerId, sequenceId } = send;
      say({ sendReceipt: { producerId, sequenceId, messageId: { ledgerId: 2n, entryId: stored++ } } });
    }
    if (subscribe) {
      const isSource = subscribe.topic.includes('source');
      readers.set(subscribe.consumerId, { isSource, sent: 0, acknowledged: -1n });
      say({ success: { requestId: subscribe.requestId } });
    }
    const reader = readers.get(flow?.consumerId ?? ack?.consumerId ?? getLastMessageId?.consumerId ?? -1n);
    if (flow && reader?.isSource) {
      for (let i = 0; i < flow.messagePermits && reader.sent < ENTRIES; i++) {
        say(
          { message: { consumerId: flow.consumerId, messageId: { ledgerId: 1n, entryId: BigInt(reader.sent++) } } },
          entry,
        );
      }
    }
    if (ack) {
      if (reader) reader.acknowledged = ack.messageId?.[0]?.entryId ?? -1n;
      if (ack.requestId) say({ ackResponse: { consumerId: ack.consumerId, requestId: ack.requestId } });
    }
    if (getLastMessageId && reader) {
      const { isSource, acknowledged } = reader;
      const last = { ledgerId: isSource ? 1n : 2n, entryId: isSource ? BigInt(ENTRIES - 1) : stored - 1n };
      const consumerMarkDeletePosition = isSource ? { ledgerId: 1n, entryId: BigInt.asUintN(64, acknowledged) } : last;
      say({
        lastMessageId: { requestId: getLastMessageId.requestId, lastMessageId: last, consumerMarkDeletePosition },
      });
    }
    const closed = closeConsumer ?? closeProducer;
    if (closed) say({ success: { requestId: closed.requestId } });
  });
  socket.on('error', () => undefined);
  socket.on('data', (chunk: Buffer) => {
    decoder.push(chunk);
    socket.write(Buffer.concat(answers));
    answers = [];
  });
}

const server = createServer((socket) => serve(socket, url));
let url = '';
server.listen(0, '127.0.0.1', () => {
  const address = server.address();
  if (address === null || typeof address === 'string') throw new Error('no port');
  url = `pulsar://127.0.0.1:${address.port}`;
  process.send?.(url);
});
process.on('disconnect', () => process.exit());
