/** Tests how records are encoded in a request body, and how many fit into one request. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { readBatch } from '../../../src/https-sender/fake-target/batch.js';
import { ByteCap, compressIfWorthwhile, cutChunk } from '../../../src/https-sender/machine/chunk.js';
import { isRawJson, sendItem } from '../../../src/https-sender/machine/encode.js';
import { afterPlainText, isJson } from '../../../src/https-sender/machine/json.js';
import { aroundIndex, halves, replan, without } from '../../../src/https-sender/machine/plan.js';
import { fnv1a, queueCount, queueOf } from '../../../src/https-sender/machine/record.js';
import { SpareBuffers } from '../../../src/https-sender/machine/spare-buffers.js';
import { codecs } from '../../support/codecs.js';
import { recordOf } from './world.js';

const utf8 = (text: string) => Buffer.from(text, 'utf8');
const UNLIMITED = { maxMessages: 1_000, maxBytes: 1_000_000 };

function itemOf(key: Uint8Array | string, payload: Uint8Array | string, asBase64 = false): string {
  const bytes = (value: Uint8Array | string) => (typeof value === 'string' ? utf8(value) : value);
  const record = { offset: 0, key: bytes(key), payload: bytes(payload), storedAtMs: 0 };
  const body = Buffer.from(cutChunk([{ ...sendItem(record), asBase64 }], UNLIMITED).body).toString('utf8');
  expect(body.startsWith('{"messages":[') && body.endsWith(']}')).toBe(true);
  return body.slice(13, -2);
}

function parses(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

describe('the send queue of a record', () => {
  it.each<[string, Uint8Array, string, number, number]>([
    ['k0', utf8('k0'), '973d7f2e', 6, 2],
    ['k1', utf8('k1'), '983d80c1', 1, 1],
    ['key-1', utf8('key-1'), '57e03446', 6, 2],
    ['customer-42', utf8('customer-42'), 'fe68adbe', 6, 2],
    ['bad', utf8('bad'), '60b75a78', 0, 0],
    ['ключ', utf8('ключ'), '95c4e9e1', 1, 1],
    ['ff 00', Uint8Array.of(0xff, 0), '6e1e20ca', 2, 2],
  ])('the key %s always has the same hash and send queue', (_, key, hash, ofEight, ofFour) => {
    expect(fnv1a(key).toString(16).padStart(8, '0')).toBe(hash);
    expect([queueOf({ key, offset: 9 }, 8), queueOf({ key, offset: 7 }, 4), queueOf({ key, offset: 3 }, 1)]).toEqual([
      ofEight,
      ofFour,
      0,
    ]);
  });

  it('records without a key are spread over the send queues by offset, and there are 1 to 8 send queues', () => {
    const key = new Uint8Array();
    expect([0, 1, 7, 8, Number.MAX_SAFE_INTEGER].map((offset) => queueOf({ key, offset }, 8))).toEqual([0, 1, 7, 0, 7]);
    expect([undefined, -3, 0, 1, 5, 8, 9].map(queueCount)).toEqual([1, 1, 1, 1, 5, 8, 8]);
  });
});

describe('a record as a JSON item', () => {
  it.each<[string, Uint8Array | string, Uint8Array | string, string]>([
    ['an object is sent unchanged', 'k', '{"a": 1, "a":2e400}', '{"key":"k","payload":{"a": 1, "a":2e400}}'],
    ['null is sent as JSON', '', 'null', '{"payload":null}'],
    ['a string is sent as JSON', '', '"x"', '{"payload":"x"}'],
    ['text that is not JSON is sent as base64', '', 'x', '{"payload":"eA==","payload_encoding":"base64"}'],
    ['JSON after white space is sent as base64', '', ' {}', '{"payload":"IHt9","payload_encoding":"base64"}'],
    ['JSON before a newline is sent as base64', '', '{}\n', '{"payload":"e30K","payload_encoding":"base64"}'],
    [
      'a byte order mark makes the payload base64',
      '',
      Uint8Array.of(0xef, 0xbb, 0xbf, 0x31),
      '{"payload":"77u/MQ==","payload_encoding":"base64"}',
    ],
    ['two JSON values are sent as base64', '', '1 2', '{"payload":"MSAy","payload_encoding":"base64"}'],
    [
      'invalid UTF-8 in a string makes the payload base64',
      '',
      Uint8Array.of(0x22, 0xff, 0x22),
      '{"payload":"Iv8i","payload_encoding":"base64"}',
    ],
    ['an empty payload is sent as base64', 'k', '', '{"key":"k","payload":"","payload_encoding":"base64"}'],
    [
      'special characters in a key are escaped',
      '"\\\n\r\t\b\x00<&\u2028\u2029\x7f',
      '1',
      '{"key":"\\"\\\\\\n\\r\\t\\b\\u0000<&\u2028\u2029\x7f","payload":1}',
    ],
    ['a key in another script is sent as text', 'ключ', '1', '{"key":"ключ","payload":1}'],
    [
      'a binary key is sent as base64',
      Uint8Array.of(0xff, 0),
      '1',
      '{"key":"/wA=","key_encoding":"base64","payload":1}',
    ],
  ])('a record is encoded as a JSON item: %s', (_, key, payload, item) => {
    expect(itemOf(key, payload)).toBe(item);
  });

  it('base64 encoding can be forced for a payload that is valid JSON', () => {
    expect(itemOf('k', '{}', true)).toBe('{"key":"k","payload":"e30=","payload_encoding":"base64"}');
  });

  it('keys and payloads are unchanged after they are encoded into a request body and decoded again', async () => {
    const key = fc.oneof(fc.uint8Array({ maxLength: 8 }), fc.string({ unit: 'binary' }).map(utf8));
    const payload = fc.oneof(fc.uint8Array({ minLength: 1, maxLength: 40 }), fc.json().map(utf8));
    await fc.assert(
      fc.property(fc.array(fc.record({ key, payload }), { minLength: 1, maxLength: 20 }), (records) => {
        const items = records.map((record, offset) => sendItem({ ...record, offset, storedAtMs: 0 }));
        const messages = readBatch(cutChunk(items, UNLIMITED).body, 1_000);
        const hex = (one: { key: Uint8Array; payload: Uint8Array }) =>
          [one.key, one.payload].map((bytes) => Buffer.from(bytes).toString('hex'));
        expect('status' in messages ? messages : messages.map(hex)).toEqual(records.map(hex));
      }),
      { seed: 1, numRuns: 300 },
    );
  });
});

describe('payloads that are sent as JSON', () => {
  it('`isRawJson` and JSON.parse agree on whether random input is valid JSON, including input with one corrupted byte', async () => {
    const broken = fc
      .tuple(fc.json(), fc.nat(), fc.constantFrom(...'{}[]",:\\/0eE+-.ntu\x00 \x1f\xff'))
      .map(([text, at, letter]) => {
        const index = at % (text.length + 1);
        return text.slice(0, index) + letter + text.slice(index + (at % 2));
      });
    await fc.assert(
      fc.property(fc.oneof(fc.json(), broken), (text) => {
        expect(isRawJson(utf8(text))).toBe(parses(text) && !/^[ \t\n\r]|[ \t\n\r]$/.test(text) && text.length > 0);
      }),
      { seed: 2, numRuns: 1_000 },
    );
  });

  it.each([
    [' { "a" : [ 1 , { } , [ ] , "b" ] , "c" : { "d" : null } } '],
    ['[-0.5e+10,1E2,0,true,false,"\\u00e9\\n\\\\",{"":{}}]'],
  ])('`isJson` and JSON.parse agree on %s with any one character removed, replaced or added', (text) => {
    const variants = [...text].flatMap((_, at) =>
      ['', ...'{}[]",:\\01eE+-.u \n\x1f'].flatMap((letter) =>
        [0, 1].map((removed) => text.slice(0, at) + letter + text.slice(at + removed)),
      ),
    );
    expect(variants.filter((variant) => isJson(utf8(variant), 10) !== parses(variant))).toEqual([]);
  });

  it.each([0x20, 0x21, 0x23, 0x5d, 0x80, 0xff])(
    'a long text of the byte %i ends at the first byte that needs an escape',
    (fill) => {
      const LENGTH = 75;
      const wrong: number[][] = [];
      for (let byte = 0; byte < 256; byte++) {
        const needsEscape = JSON.stringify(String.fromCharCode(byte)).length > 3;
        for (let at = 60; at < LENGTH; at++) {
          const text = new Uint8Array(100).fill(fill).subarray(3, 3 + LENGTH);
          text[at] = byte;
          if (afterPlainText(text, 1) !== (needsEscape ? at : LENGTH)) wrong.push([byte, at]);
        }
      }
      expect(wrong).toEqual([]);
    },
  );

  it.each<[string, string, boolean]>([
    ['9,997 levels', `${'['.repeat(9_997)}${']'.repeat(9_997)}`, true],
    ['9,998 levels', `${'['.repeat(9_998)}${']'.repeat(9_998)}`, false],
    [
      '9,998 levels in a member that a later one replaces',
      `{"a":${'['.repeat(9_997)}${']'.repeat(9_997)},"a":1}`,
      false,
    ],
    ['9,997 levels beside brackets in a string', `["\\"[{",${'['.repeat(9_996)}${']'.repeat(9_996)}]`, true],
    ['a lone surrogate as an escape', '"\\ud800"', true],
    ['a number with a leading zero', '01', false],
    ['a minus sign alone', '-', false],
    ['an exponent', '-0.5E+10', true],
    ['an incomplete literal', 'tru', false],
    ['a trailing comma', '[1,]', false],
    ['a name without quotes', '{a:1}', false],
  ])('`isRawJson` decides correctly about %s', (_, text, isRaw) => {
    expect(isRawJson(utf8(text))).toBe(isRaw);
  });

  it.each<[string, number[], boolean]>([
    ['the last code point', [0xf4, 0x8f, 0xbf, 0xbf], true],
    ['a code point above the last one', [0xf4, 0x90, 0x80, 0x80], false],
    ['an encoded surrogate', [0xed, 0xa0, 0x80], false],
    ['an overlong encoding', [0xc0, 0xaf], false],
    ['an incomplete sequence', [0xe2, 0x82], false],
  ])('`isRawJson` decides correctly about a string with %s', (_, bytes, isRaw) => {
    expect(isRawJson(Uint8Array.from([0x22, ...bytes, 0x22]))).toBe(isRaw);
  });
});

describe('the size of a request', () => {
  const records = (count: number, payload: string) =>
    Array.from({ length: count }, (_, n) => sendItem(recordOf(n, '', payload)));

  it('a request never exceeds the message limit, nor the byte limit, which includes the closing brackets', () => {
    // A request without messages has 15 bytes. Each message adds 13 bytes, and there is a comma between two messages.
    const item = '{"payload":1}'.length;
    const sized = (count: number) => 15 + count * item + count - 1;
    const cut = (maxBytes: number, maxMessages = 100) => cutChunk(records(10, '1'), { maxBytes, maxMessages });
    expect(cut(sized(4))).toMatchObject({ count: 4 });
    expect(cut(sized(4)).body).toHaveLength(sized(4));
    expect(cut(sized(4) - 1).count).toBe(3);
    expect(cut(sized(10)).count).toBe(10);
    expect(cut(1_000, 7).count).toBe(7);
  });

  it('a record above the byte limit is sent alone', () => {
    const items = [sendItem(recordOf(0, '', `"${'x'.repeat(500)}"`)), ...records(3, '1')];
    expect(cutChunk(items, { maxBytes: 100, maxMessages: 100 }).count).toBe(1);
  });

  it('a body gets the buffer of an answered request, and none of its bytes', () => {
    const buffers = new SpareBuffers();
    const answered = cutChunk(records(10, '"earlier"'), UNLIMITED, buffers).body;
    buffers.giveBack(answered);
    const bodies = ['1', '2'].map((payload) => cutChunk(records(1, payload), UNLIMITED, buffers).body);
    expect(bodies.map((body) => [String(body), body.buffer === answered.buffer])).toEqual([
      ['{"messages":[{"payload":1}]}', true],
      ['{"messages":[{"payload":2}]}', false],
    ]);
  });

  it('records are encoded to the same bytes, however they are divided into requests', async () => {
    const arbitrary = fc.array(fc.string({ maxLength: 60 }), { minLength: 1, maxLength: 40 });
    await fc.assert(
      fc.property(arbitrary, fc.integer({ min: 20, max: 400 }), (payloads, maxBytes) => {
        const items = payloads.map((payload, n) => sendItem(recordOf(n, `k${n}`, payload)));
        const sent: string[] = [];
        for (let at = 0; at < items.length;) {
          const { body, count } = cutChunk(items.slice(at), { maxBytes, maxMessages: 10 });
          expect(count === 1 || body.length <= maxBytes).toBe(true);
          sent.push(Buffer.from(body).toString('latin1').slice(13, -2));
          at += count;
        }
        const whole = cutChunk(items, { maxBytes: 1_000_000, maxMessages: 1_000 });
        expect(sent.join(',')).toBe(Buffer.from(whole.body).toString('latin1').slice(13, -2));
      }),
      { seed: 3, numRuns: 500 },
    );
  });

  it('each shrink() halves the request size limit, down to a minimum, and 20 accepted requests in a row double the limit', () => {
    const cap = new ByteCap();
    const shrunk = [1, 2, 3, 4, 5].map(() => {
      cap.shrink();
      return cap.bytes;
    });
    expect(shrunk).toEqual([491_520, 245_760, 122_880, 65_536, 65_536]);
    const accept = (times: number) => {
      for (let i = 0; i < times; i++) cap.accepted();
      return cap.bytes;
    };
    expect([accept(19), accept(1), accept(20), accept(20), accept(20), accept(20)]).toEqual([
      65_536, 131_072, 262_144, 524_288, 983_040, 983_040,
    ]);
    cap.shrink();
    accept(19);
    cap.shrink();
    expect(accept(1)).toBe(245_760);
  });

  it('a request is sent compressed only if that saves at least 10 percent', () => {
    const zstd = (body: Uint8Array) => codecs.zstd.compress(body);
    expect(compressIfWorthwhile(utf8('a'.repeat(1_000)), zstd)?.length).toBeLessThan(100);
    expect(compressIfWorthwhile(utf8('abc'), zstd)).toBeUndefined();
    const to = (share: number) => () => new Uint8Array(share);
    expect(compressIfWorthwhile(new Uint8Array(100), to(90))).toHaveLength(90);
    expect(compressIfWorthwhile(new Uint8Array(100), to(91))).toBeUndefined();
  });
});

describe('isolating a refused record', () => {
  it.each<[string, readonly number[], readonly number[]]>([
    ['a record in the middle is isolated', aroundIndex(10, 4), [4, 1, 5]],
    ['the first record is isolated', aroundIndex(10, 0), [1, 9]],
    ['the last record is isolated', aroundIndex(10, 9), [9, 1]],
    ['an index outside of the request halves the request', aroundIndex(9, 9), [4, 5]],
    ['a refusal without an index halves the request', halves(10), [5, 5]],
    ['a planned request is divided and the others stay', replan([4, 1, 5], 4, [2, 2]), [2, 2, 1, 5]],
    ['a planned request that was sent in two halves is divided', replan([4, 1, 5], 3, [1, 2]), [1, 2, 1, 1, 5]],
    ['accepted records are removed from the planned requests', without([4, 1, 5], 4), [1, 5]],
    ['accepted records can end within a planned request', without([4, 1, 5], 2), [2, 1, 5]],
    ['no planned request is left if more records are accepted than planned', without([4], 9), []],
  ])('if the target server refuses a record, smaller requests isolate it: %s', (_, plan, expected) => {
    expect(plan).toEqual(expected);
  });
});
