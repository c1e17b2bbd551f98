/** Tests credential encryption and decryption, with random values and with test vectors from an independent implementation. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Binding, CredentialKey, trustAnchorOf } from '../../../src/https-sender/credentials/index.js';
import { refusal } from '../../support/expect.js';
import { BINDING, FIXTURE, keySet, keysOf } from './fixture.js';

const PASSWORD = 'a password of many words';

describe('credentials that another program encrypted', () => {
  it('the test data has 13 valid encrypted credentials, 27 invalid ones, and 7 for key rotation', () => {
    const { sealed, refused, rotation } = FIXTURE;
    expect([sealed.length, refused.length, rotation.length]).toEqual([13, 27, 7]);
  });

  it.each(FIXTURE.keys)('the key set $name has the key ID that the test data expects', ({ name, kv }) => {
    expect(keysOf(name).current.kv).toBe(kv);
  });

  it.each(FIXTURE.trustAnchors)(
    'a CA bundle has the same trust anchor with any line ends: $trustAnchor',
    ({ pem, trustAnchor }) => {
      expect(trustAnchorOf(pem)).toBe(trustAnchor);
      expect(trustAnchorOf(`\n${pem.replaceAll('\n', '\r\n')}\r\n`)).toBe(trustAnchor);
    },
  );

  it.each(FIXTURE.sealed)(
    'the credential "$name" of the test data can be decrypted, and encrypting it again gives the same bytes',
    (sealed) => {
      const { key, record, password, nonce, envelope, fingerprint } = sealed;
      const keys = keysOf(key);
      expect(keys.open(record, envelope)).toEqual({ type: 'opened', password, fingerprint });
      expect(keys.current.seal(record, password, Buffer.from(nonce, 'hex'))).toEqual(envelope);
    },
  );

  it.each(FIXTURE.refused)(
    'the credential "$name" of the test data is refused',
    ({ keys: [current = '', previous], record, envelope, expect: expected }) => {
      // The program that wrote the test data reports a newer format as an unknown key.
      const reason = (envelope as { v?: unknown } | null)?.v === 2 ? 'newerVersion' : expected;
      expect(keysOf(current, previous).open(record, envelope)).toEqual({ type: 'failed', reason });
    },
  );

  it.each(FIXTURE.rotation)(
    'after a change of the master secret, the credential "$name" of the test data can be decrypted: $opens',
    ({ current, previous, record, envelope, opens, ...then }) => {
      const result = keysOf(current, previous).open(record, envelope);
      if (opens) expect(result).toMatchObject({ type: 'opened', fingerprint: then.fingerprint });
      else expect(result).toEqual({ type: 'failed', reason: then.expect });
    },
  );
});

describe('encrypted credentials', () => {
  const keys = keysOf('next', 'hex');
  const password = fc
    .string({ unit: 'binary', minLength: 24, maxLength: 72 })
    .filter((text) => Buffer.byteLength(text) <= 72);

  it('every encrypted password can be decrypted, and two encryptions of a password differ', async () => {
    await fc.assert(
      fc.property(password, (text) => {
        const { envelope, fingerprint } = keys.seal(BINDING, text);
        expect(keys.open(BINDING, JSON.parse(JSON.stringify(envelope)))).toEqual({
          type: 'opened',
          password: text,
          fingerprint,
        });
        expect(keys.seal(BINDING, text).envelope.ct).not.toBe(envelope.ct);
      }),
    );
  });

  it('an encrypted password with one changed bit cannot be decrypted', () => {
    const { envelope } = keys.seal(BINDING, PASSWORD);
    const bytes = Buffer.from(envelope.ct, 'base64');
    for (let bit = 0; bit < bytes.length * 8; bit++) {
      const changed = Buffer.from(bytes);
      changed.writeUInt8(changed.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
      const result = keys.open(BINDING, { ...envelope, ct: changed.toString('base64') });
      expect(result).toEqual({ type: 'failed', reason: 'doesNotOpen' });
    }
  });

  it('decrypting an invalid envelope returns a failure and does not throw', async () => {
    const anything = fc.oneof(
      fc.anything(),
      fc.record({ v: fc.constant(1), kv: fc.constant(keys.current.kv), ct: fc.anything() }),
      fc.record({ v: fc.constant(1), kv: fc.constant(keys.current.kv), ct: fc.base64String() }),
    );
    await fc.assert(
      fc.property(anything, (envelope) => {
        expect(keys.open(BINDING, envelope).type).toBe('failed');
      }),
    );
  });

  it('a ciphertext with added, removed or surrounding characters is refused', () => {
    const { envelope } = keys.seal(BINDING, PASSWORD);
    for (const ct of [`${envelope.ct}\n`, ` ${envelope.ct}`, envelope.ct.replace(/=+$/, ''), `${envelope.ct}AAAA`]) {
      expect(keys.open(BINDING, { ...envelope, ct }).type).toBe('failed');
    }
  });
});

describe('B77 (moved credential): a credential in another record', () => {
  const keys = keysOf('hex');
  const { envelope } = keys.seal(BINDING, PASSWORD);

  it.each<[string, Partial<Binding>]>([
    ['another remote', { name: 'c' }],
    ['a remote that was created again under the same name', { id: '0000000000000000' }],
    ['another port', { url: 'https://narad.example:8444/eu' }],
    ['another user', { username: 'repl-from-c' }],
    ['another CA', { trustAnchor: 'a'.repeat(128) }],
  ])('a credential that was moved to %s cannot be decrypted', (_, change) => {
    expect(keys.open({ ...BINDING, ...change }, envelope)).toEqual({ type: 'failed', reason: 'doesNotOpen' });
  });

  it('a credential can be decrypted only for exactly the remote, URL, user and certificates for which it was encrypted', async () => {
    const part = fc.string({ unit: fc.constantFrom('a', 'b', '|', '\0'), maxLength: 4 });
    const binding = fc.record({ name: part, id: part, url: part, username: part, trustAnchor: part });
    await fc.assert(
      fc.property(binding, binding, (a, b) => {
        const value = keys.current.seal(a, PASSWORD, Buffer.alloc(12));
        const isSame = JSON.stringify(a) === JSON.stringify(b);
        expect(keys.open(b, value).type).toBe(isSame ? 'opened' : 'failed');
      }),
    );
    // Field boundaries are authenticated too: the values "ab", "c" must differ from "a", "bc".
    const fields = ['name', 'id', 'url', 'username', 'trustAnchor'] as const;
    const split = (at: number, first: string, second: string) => ({
      ...{ name: '', id: '', url: '', username: '', trustAnchor: '' },
      ...{ [fields[at] ?? '']: first, [fields[at + 1] ?? '']: second },
    });
    for (let at = 0; at < fields.length - 1; at++) {
      const value = keys.current.seal(split(at, 'ab', 'c'), PASSWORD);
      expect(keys.open(split(at, 'a', 'bc'), value).type).toBe('failed');
    }
  });

  it('two clusters with the same master secret and different salts have different keys', () => {
    expect(keysOf('short-salt').open(BINDING, envelope)).toEqual({ type: 'failed', reason: 'unknownKey' });
  });
});

describe('the keys of a node', () => {
  it('after a key rotation, the previous key only decrypts, and is dropped if it equals the current key', () => {
    const rotated = keysOf('next', 'hex');
    expect(rotated.seal(BINDING, PASSWORD).envelope.kv).toBe(keySet('next').kv);
    expect(rotated.previous?.kv).toBe(keySet('hex').kv);
    expect(keysOf('hex', 'hex').previous).toBeUndefined();
  });

  it('the fingerprint of a password depends on the password, the remote and the key', () => {
    const print = (set: string, id: string, text: string) => keysOf(set).current.fingerprint(id, text);
    const one = print('hex', BINDING.id, PASSWORD);
    expect(one).toMatch(/^[0-9a-f]{12}$/);
    const others = [
      print('hex', BINDING.id, `${PASSWORD}.`),
      print('hex', '0011223344556677', PASSWORD),
      print('next', BINDING.id, PASSWORD),
    ];
    expect(new Set([one, ...others]).size).toBe(4);
  });

  it('a short salt is refused', () => {
    const make = (salt: Uint8Array) => () => new CredentialKey('x', salt);
    expect(refusal(make(Buffer.alloc(15)))).toBe('invalidArgument');
    expect(refusal(make(Buffer.alloc(16)))).toBeUndefined();
  });
});
