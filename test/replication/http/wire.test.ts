import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { formatBody, parseBody } from '../../../src/replication/http/wire.js';
import { IsthmusError } from '../../../src/replication/index.js';
import { REQUEST } from './support.js';

const BODY = formatBody({ request: REQUEST, forwardTo: undefined });

function changed(change: (body: Buffer) => void): Buffer {
  const body = Buffer.from(BODY);
  change(body);
  return body;
}

describe('the body of a request', () => {
  it('each request is parsed as it was sent, with its batches as views of the body', async () => {
    const text = fc.string({ unit: 'binary' });
    const name = fc.oneof(text, fc.constant('\ud800'));
    const request = fc.record({ from: name, header: text, batches: fc.array(fc.uint8Array()) });
    await fc.assert(
      fc.property(request, fc.option(name, { nil: undefined }), (request, forwardTo) => {
        const body = formatBody({ request, forwardTo });
        const parsed = parseBody(body);
        expect(parsed).toEqual({ request, forwardTo });
        for (const batch of parsed.request.batches) expect(batch.buffer).toBe(body.buffer);
      }),
    );
  });

  it('version 1 has a fixed form', () => {
    expect(BODY.toString('latin1')).toBe('\0\x01\0\x0f\0\0\0\x02\0\0\0\x01\0\0\0\x03{"from":"east"}{}\x01\x02\x03');
  });

  it('a body that is cut at any place is refused', () => {
    for (let length = 0; length < BODY.length; length++) {
      expect(() => parseBody(BODY.subarray(0, length))).toThrow(IsthmusError);
    }
  });

  it.each([
    ['goes on after its last batch', Buffer.concat([BODY, Buffer.of(0)])],
    ['has version 2, and this process reads 1', changed((body) => body.writeUInt16BE(2))],
    ['the number of batches in the request is 4294967295', changed((body) => body.fill(0xff, 8, 12))],
    ['its route is not JSON', changed((body) => body.write('[', 16))],
    ['it names no sender', changed((body) => body.write('form', 18))],
  ])('a body is refused with "%s"', (message, body) => {
    expect(() => parseBody(body)).toThrow(message);
  });

  it('a batch that is no bytes is refused, and not shown', () => {
    const request = { ...REQUEST, batches: ['private' as never] };
    expect(() => formatBody({ request, forwardTo: undefined })).toThrow(/^the type of a batch is "string"/);
  });
});
