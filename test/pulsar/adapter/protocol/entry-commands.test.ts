/** Compares the optimised encoder and decoder for SEND, SEND_RECEIPT and MESSAGE with the generic protobuf encoder. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { encodeCommand } from '../../../../src/pulsar/adapter/protocol/commands.js';
import {
  EntryCommandReader,
  MAX_SEND_BYTES,
  writeSend,
} from '../../../../src/pulsar/adapter/protocol/entry-commands.js';

const MAX_ID = 2n ** 63n - 1n;
const id = fc.oneof(
  fc.bigInt(0n, 300n),
  fc.bigInt(0n, MAX_ID),
  fc.constantFrom(2n ** 31n, 2n ** 32n, 2n ** 53n, MAX_ID),
);
const messageId = fc.record({ ledgerId: id, entryId: id });
const toWire = (value: bigint) => BigInt.asUintN(64, value);

function read(command: Parameters<typeof encodeCommand>[0]) {
  const bytes = encodeCommand(command);
  const reader = new EntryCommandReader();
  // Surround the command with other bytes, because a received chunk can contain several commands.
  const type = reader.read(Buffer.concat([Buffer.alloc(3, 255), bytes, Buffer.alloc(3, 255)]), 3, 3 + bytes.length);
  const { endpointId, sequenceId, position } = reader;
  return { type, endpointId, sequenceId, position };
}

it('the optimised SEND encoder produces the same bytes as the generic protobuf encoder', async () => {
  await fc.assert(
    fc.property(
      id,
      id,
      fc.integer({ min: 1, max: 2 ** 31 - 1 }),
      fc.constantFrom(undefined, 'marker', 'chunk'),
      (producerId, sequenceId, numMessages, flag) => {
        const target = new Uint8Array(2 + MAX_SEND_BYTES);
        const end = writeSend(target, 2, producerId, sequenceId, numMessages, flag);
        const send = {
          producerId,
          sequenceId,
          numMessages,
          marker: flag === 'marker' || undefined,
          isChunk: flag === 'chunk' || undefined,
        };
        expect(target.subarray(2, end)).toEqual(encodeCommand({ send }));
      },
    ),
  );
});

it('the optimised decoder reads a MESSAGE command from the generic protobuf encoder', async () => {
  await fc.assert(
    fc.property(
      id,
      messageId,
      fc.array(fc.bigInt(-(2n ** 63n), MAX_ID), { maxLength: 3 }),
      (consumerId, at, ackSet) => {
        expect(read({ message: { consumerId, messageId: at, ackSet } })).toMatchObject({
          type: 'message',
          endpointId: consumerId,
          position: ackSet.length === 0 ? at : { ...at, ackSet },
        });
      },
    ),
  );
});

it('the optimised decoder reads a SEND_RECEIPT command from the generic protobuf encoder, with or without a position', async () => {
  const none = { ledgerId: toWire(-1n), entryId: toWire(-1n) };
  await fc.assert(
    fc.property(
      id,
      id,
      fc.option(fc.oneof(messageId, fc.constant(none)), { nil: undefined }),
      (producerId, sequenceId, at) => {
        const receipt = { producerId, sequenceId, ...(at === undefined ? {} : { messageId: at }) };
        expect(read({ sendReceipt: receipt })).toEqual({
          type: 'sendReceipt',
          endpointId: producerId,
          sequenceId,
          position: at === none ? undefined : at,
        });
      },
    ),
  );
});

it('the optimised decoder reads only the commands MESSAGE and SEND_RECEIPT', () => {
  expect(read({ ping: {} }).type).toBe(undefined);
  expect(read({ success: { requestId: 9n } }).type).toBe(undefined);
});
