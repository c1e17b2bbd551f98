/** Tests which IP addresses the filter permits, in every notation, including IPv4 addresses embedded in IPv6. */
import { BlockList } from 'node:net';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { canonicalUrl, Guard } from '../../../src/https-sender/address-filter/index.js';
import { refusal } from '../../support/expect.js';
import { DENIED_WRAPPERS, type IPv4, ipv4, urlSpellings, WRAPPERS } from './spellings.js';

/** The address ranges that the sender must never connect to, unless the operator allows them. */
const DENIED = [
  ...['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '168.63.129.16/32', '100.100.100.200/32'],
  ...['224.0.0.0/4', '255.255.255.255/32', '::/128', '::1/128', '::/96', 'fe80::/10', 'ff00::/8', 'fd00:ec2::/32'],
  ...['fd20:ce::254/128', 'fd00:c1::a9fe:a9fe/128', 'fec0::/10', '100::/64'],
];
const RANGES = DENIED.map((text) => {
  const [address = '', bits = ''] = text.split('/');
  return { address, bits: Number(bits), family: address.includes(':') ? ('ipv6' as const) : ('ipv4' as const) };
});

/** Node's `BlockList` as the reference implementation. Of the ways to embed IPv4 in IPv6, it knows only IPv4-mapped addresses. */
const oracle = new BlockList();
for (const { address, bits, family } of RANGES) oracle.addSubnet(address, bits, family);

const guard = new Guard();
const isPermitted = (text: string, by = guard) => by.permitted([text]).length === 1;
const isBlocked = (ip: IPv4) => oracle.check(ip.join('.'));

/** Random addresses, many of them at the limits of the denied ranges. */
const interesting: fc.Arbitrary<IPv4> = fc.oneof(
  ipv4,
  fc
    .tuple(fc.constantFrom(...RANGES.filter(({ family }) => family === 'ipv4')), fc.integer({ min: -2, max: 2 }))
    .map(([{ address, bits }, offset]): IPv4 => {
      const first = Buffer.from(address.split('.').map(Number)).readUInt32BE();
      const edge = offset < 0 ? first : first + 2 ** (32 - bits);
      const [a = 0, b = 0, c = 0, d = 0] = new Uint8Array(new Uint32Array([edge + offset]).buffer).reverse();
      return [a, b, c, d];
    }),
);

const hextet = fc.oneof(
  fc.constantFrom(0, 1, 0x64, 0xff9b, 0xffff, 0xfe80, 0xfd00, 0xec2, 0xff02),
  fc.integer({ max: 0xffff, min: 0 }),
);
const ipv6 = fc
  .array(hextet, { minLength: 8, maxLength: 8 })
  .map((all) => all.map((one) => one.toString(16)).join(':'));

describe('the address filter', () => {
  it('an IPv4 address is denied exactly if it is in a denied range', async () => {
    await fc.assert(
      fc.property(interesting, (ip) => {
        expect(isPermitted(ip.join('.'))).toBe(!isBlocked(ip));
      }),
      { numRuns: 500, seed: 15 },
    );
  });

  it('an IPv6 address in a denied range is denied, and every notation of an address has the same result', async () => {
    await fc.assert(
      fc.property(ipv6, (text) => {
        const permitted = guard.permitted([text]);
        if (oracle.check(text, 'ipv6')) expect(permitted).toEqual([]);
        for (const spelling of [text.toUpperCase(), text.replace(/\b\w{1,3}\b/g, (one) => one.padStart(4, '0'))]) {
          expect(guard.permitted([spelling])).toEqual(permitted);
        }
      }),
      { numRuns: 500, seed: 15 },
    );
  });

  it.each(Object.entries(WRAPPERS))(
    'an IPv4 address in the IPv6 form "%s" is permitted or denied like the IPv4 address itself',
    async (_, wrap) => {
      await fc.assert(
        fc.property(interesting, (ip) => {
          expect(isPermitted(wrap(ip))).toBe(!isBlocked(ip));
        }),
      );
    },
  );

  it.each(Object.entries(DENIED_WRAPPERS))(
    'a denied IPv4 address is also denied inside of the IPv6 form "%s"',
    async (_, wrap) => {
      await fc.assert(
        fc.property(interesting.filter(isBlocked), (ip) => {
          // Skip 0.x.x.x: the address filter may treat an embedded IPv4 address that starts with 0 as NAT64 padding.
          if (ip[0] !== 0) expect(isPermitted(wrap(ip))).toBe(false);
        }),
      );
    },
  );

  it.each([
    ...['10.0.0.1', '172.16.0.1', '192.168.1.1', '100.64.0.1', '8.8.8.8', 'fc00::1', 'fd12::1', '2001:db8::1'],
    ...['2606:4700:4700::1111', '64:ff9b::808:808', '64:ff9b::10.0.0.1', '2002:808:808::1', 'fd20:ce::255'],
    '2001:0:4136:e378:8000:63bf:3fff:fdd2',
    '64:ff9b:1:fffe::808:808',
  ])('the address %s is permitted, because it is public or in a private network', (text) => {
    expect(isPermitted(text)).toBe(true);
  });

  it.each([
    ...['', 'localhost', '127.1', '0x7f000001', '2130706433', '0177.0.0.1', ' 10.0.0.1', '10.0.0.1/32', '10.0.0.256'],
    ...['fe80::1%eth0', '2001:db8::1%1', '[2001:db8::1]', '2001:db8::1::2', '1:2:3:4:5:6:7', '::ffff:1.2.3'],
  ])('the text %j is denied as an address, because a resolver never returns it', (text) => {
    expect(isPermitted(text)).toBe(false);
  });
});

describe('B15 (disguised address): IPv4-mapped addresses', () => {
  it.each([
    ['https://[::ffff:127.0.0.1]/', '127.0.0.1'],
    ['https://[::ffff:7f00:1]/', '127.0.0.1'],
    ['https://[0:0::0:FFFF:127.0.0.1]/', '127.0.0.1'],
    ['https://[::ffff:169.254.169.254]/', '169.254.169.254'],
  ])(
    'a denied IPv4 address in IPv6-mapped form is refused in the URL %s, and in the answer of a resolver',
    (url, host) => {
      const target = canonicalUrl(url);
      expect(target.host).toBe(host);
      expect(guard.refusal(target)).toBe('address');
      expect(guard.permitted([url.slice(9, -2)])).toEqual([]);
    },
  );

  it('a public IPv4 address in its IPv6-mapped form is permitted, and the connection uses IPv4', () => {
    expect(guard.refusal(canonicalUrl('https://[::ffff:8.8.8.8]/'))).toBeUndefined();
    expect(guard.permitted(['::ffff:808:808'])).toEqual(['8.8.8.8']);
  });
});

describe('B72 (translated address): addresses for the transition to IPv6', () => {
  it.each([
    ...['64:ff9b::a9fe:a9fe', '64:ff9b:1::7f00:1', '2002:7f00:1::', '2001:0:4136:e378:8000:63bf:80ff:fffe'],
    ...['::7f00:1', 'fec0::1', 'fe80::1', '::', '100::1', 'ff0e::1', '::ffff:0:127.0.0.1', '::ffff:0:a9fe:a9fe'],
    ...['64:ff9b:1:7f00:0:100::', '64:ff9b:1:ff7f:0:1::', '64:ff9b:1:ffff:7f:0:100:0', '64:ff9b:1:7f00:0:108:808:808'],
  ])(
    'the IPv6 address %s, which is reserved or leads to a denied IPv4 address, is refused in a URL and in the answer of a resolver',
    (text) => {
      expect(guard.refusal({ host: text, port: 443 })).toBe('address');
      expect(isPermitted(text)).toBe(false);
    },
  );
});

describe('IPv4 addresses in URLs', () => {
  it('every notation of an IPv4 address in a URL gives the same host and the same result', async () => {
    const spelled = interesting.chain((ip) => fc.tuple(fc.constant(ip), urlSpellings(ip)));
    await fc.assert(
      fc.property(spelled, ([ip, text]) => {
        const target = canonicalUrl(`https://${text}`);
        expect(target.href).toBe(`https://${ip.join('.')}`);
        expect(guard.refusal(target)).toBe(isBlocked(ip) ? 'address' : undefined);
        expect(guard.refusal({ host: text, port: 443 })).toBe(guard.refusal(target));
      }),
      { numRuns: 500, seed: 15 },
    );
  });
});

describe('ranges that the operator allows', () => {
  it.each<[string, readonly string[], string, boolean]>([
    ['an allowed loopback address', ['127.0.0.0/8'], '127.0.0.1', true],
    ['an allowed loopback address in IPv6-mapped form', ['127.0.0.0/8'], '::ffff:127.0.0.1', true],
    ['the loopback address of IPv6 when only that of IPv4 is allowed', ['127.0.0.0/8'], '::1', false],
    ['an address beside the only allowed one', ['127.0.0.1/32'], '127.0.0.2', false],
    ['the allowed loopback address of IPv6', ['::1/128'], '::1', true],
    ['a denied IPv4 address within an allowed IPv6 range', ['::/0'], '64:ff9b::7f00:1', false],
    ['an allowed IPv4 address within an allowed IPv6 range', ['::/0', '127.0.0.0/8'], '64:ff9b::7f00:1', true],
    ['an allowed IPv4 address in an IPv6 form that is not allowed', ['127.0.0.0/8'], '::7f00:1', false],
    ['a denied IPv4 address in an allowed IPv6 form', ['::/96'], '::7f00:1', false],
    ['an allowed IPv4 address in an allowed IPv6 form', ['127.0.0.0/8', '::/96'], '::7f00:1', true],
    ['an address in a range that is written with an inner address', ['169.254.169.254/16'], '169.254.1.1', true],
    ['an address below a prefix of 17 bits', ['169.254.128.0/17'], '169.254.127.255', false],
    ['an address within a prefix of 17 bits', ['169.254.128.0/17'], '169.254.128.0', true],
  ])('%s: with allowAddresses %j, the filter permits %s: %s', (_, allowAddresses, text, permitted) => {
    expect(isPermitted(text, new Guard({ allowAddresses }))).toBe(permitted);
  });

  it.each([
    ...['', '127.0.0.1', '127.0.0.0/', '127.0.0.0/33', '127.0.0.0/-1', '127.0.0.0/8/8', '127.0.0.0/8 ', '::/129'],
    ...['fe80::%eth0/10', 'localhost/8', '127.1/8', '0.0.0.0/0x8', '::ffff:127.0.0.0/104'],
  ])('the option allowAddresses refuses the invalid range %j', (text) => {
    expect(refusal(() => new Guard({ allowAddresses: [text] }))).toBe('invalidArgument');
  });
});
