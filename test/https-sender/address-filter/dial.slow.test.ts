/** The address filter in real connections: Node's own agent, a server on loopback, and a resolver that the test controls. */
import { once } from 'node:events';
import { createServer, Agent as HttpAgent, request } from 'node:http';
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https';
import { type AddressInfo, createServer as createTcpServer, type LookupFunction } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DialRefused, Guard, guardTarget, type ResolveHost } from '../../../src/https-sender/address-filter/index.js';

const GOOD = '127.0.0.1';
let port = 0;
let guard: Guard;
let asked: string[] = [];

const server = createServer((req, res) => {
  asked.push(`${req.headers.host}`);
  res.end('narad');
});

beforeAll(async () => {
  server.listen(0, GOOD);
  await once(server, 'listening');
  port = (server.address() as AddressInfo).port;
  guard = new Guard({ allowedPorts: [port], allowAddresses: [`${GOOD}/32`] });
});
afterAll(() => {
  server.close();
});

function lookupOf(resolve: ResolveHost, host = 'narad.example'): LookupFunction {
  const target = guardTarget(guard, { host, port }, resolve);
  if (typeof target === 'string') throw new Error(`refused: ${target}`);
  return target.lookup;
}

/**
 * Sends a request. Returns the body of the answer, the reason why the filter refused the connection, or the code of another
 * error.
 */
async function get(host: string, lookup: LookupFunction, options: object = {}): Promise<string> {
  const agent = new HttpAgent({ lookup });
  try {
    const call = request({ host, port, agent, ...options });
    call.end();
    const [answer] = await once(call, 'response');
    return `${await answer.setEncoding('utf8').toArray()}`;
  } catch (error) {
    return error instanceof DialRefused ? error.reason : `${(error as NodeJS.ErrnoException).code}`;
  } finally {
    agent.destroy();
  }
}

describe('a connection through the address filter', () => {
  it('a connection goes to a permitted address, and the request keeps the host name', async () => {
    asked = [];
    const resolve: ResolveHost = async () => ['169.254.169.254', '127.0.0.2', GOOD];
    expect(await get('narad.example', lookupOf(resolve))).toBe('narad');
    expect(asked).toEqual([`narad.example:${port}`]);
  });

  it('a connection is refused if no resolved address is permitted, or none was resolved', async () => {
    expect(
      await get(
        'narad.example',
        lookupOf(async () => ['127.0.0.2', '::1', '::ffff:7f00:2']),
      ),
    ).toBe('address');
    expect(
      await get(
        'narad.example',
        lookupOf(async () => []),
      ),
    ).toBe('address');
    expect(
      await get(
        'narad.example',
        lookupOf(async () => ['narad.example', '']),
      ),
    ).toBe('address');
  });

  it('an error of the resolver is reported as that error, not as a refusal', async () => {
    const failure = Object.assign(new Error('no such host'), { code: 'ENOTFOUND' });
    expect(
      await get(
        'narad.example',
        lookupOf(() => Promise.reject(failure)),
      ),
    ).toBe('ENOTFOUND');
  });

  it('every connection resolves and checks the host name again (DNS rebinding)', async () => {
    const answers = [[GOOD], ['127.0.0.2'], [GOOD]];
    const resolved: string[] = [];
    const lookup = lookupOf(async (host) => {
      resolved.push(host);
      return answers[resolved.length - 1] ?? [];
    }, 'NARAD.example.');
    const outcomes = [];
    for (const _ of answers) outcomes.push(await get('narad.example', lookup));
    expect(outcomes).toEqual(['narad', 'address', 'narad']);
    expect(resolved).toEqual(['narad.example', 'narad.example', 'narad.example']);
  });

  it('a connection for one IP family gets an address of that family or is refused', async () => {
    const lookup = lookupOf(async () => ['2001:db8::1', '::ffff:127.0.0.1']);
    expect(await get('narad.example', lookup, { family: 4 })).toBe('narad');
    expect(
      await get(
        'narad.example',
        lookupOf(async () => [GOOD]),
        { family: 6 },
      ),
    ).toBe('address');
    expect(await get('narad.example', lookup, { autoSelectFamily: false, family: 4 })).toBe('narad');
  });

  it('a TLS connection sends the host name to the server, not the address', async () => {
    const tcp = createTcpServer().listen(0, GOOD);
    await once(tcp, 'listening');
    const { port: tlsPort } = tcp.address() as AddressInfo;
    const own = new Guard({ allowedPorts: [tlsPort], allowAddresses: ['127.0.0.0/8'] });
    const target = guardTarget(own, { host: 'bücher.example', port: tlsPort }, async () => [GOOD]);
    if (typeof target === 'string') throw new Error(target);
    const call = httpsRequest({ host: target.host, port: tlsPort, agent: new HttpsAgent({ lookup: target.lookup }) });
    call.on('error', () => undefined).end();
    const [socket] = await once(tcp, 'connection');
    const [hello] = (await once(socket, 'data')) as [Buffer];
    socket.destroy();
    tcp.close();
    expect(hello.toString('latin1')).toContain('xn--bcher-kva.example');
  });
});

describe('B15 (disguised address): IP addresses instead of host names', () => {
  const never: ResolveHost = () => Promise.reject(new Error('nothing is resolved here'));

  it.each(['127.0.0.2', '0x7f.2', '::ffff:127.0.0.2', '[::1]', '::1', '169.254.169.254'])(
    'the address %s is refused before a connection is opened',
    (host) => {
      expect(guardTarget(guard, { host, port }, never)).toBe('address');
    },
  );

  it('if a URL contains a permitted IP address, the connection uses exactly the address that was checked', async () => {
    const target = guardTarget(guard, { host: '::ffff:7f00:1', port }, never);
    expect(target).toMatchObject({ host: GOOD, port });
    expect(typeof target === 'object' && (await get(target.host, target.lookup))).toBe('narad');
  });
});

describe('B75 (redirect): the lookup function of a connection', () => {
  it('B75 (redirect): a lookup function that was made for one host refuses every other host', async () => {
    const resolve: ResolveHost = async () => [GOOD];
    expect(await get('elsewhere.example', lookupOf(resolve))).toBe('redirect');
    expect(await get('eu.narad.example', lookupOf(resolve))).toBe('redirect');
  });

  it.each([
    ['169.254.169.254', 443, 'port'],
    ['narad.example', 443, 'port'],
    ['169.254.169.254', 0, 'address'],
    ['localhost.', 0, undefined],
  ])('the target of a redirect, here %s:%d, is checked like that of any other connection', (host, to, reason) => {
    const target = guardTarget(guard, { host, port: to || port }, async () => ['127.0.0.2']);
    expect(typeof target === 'string' ? target : undefined).toBe(reason);
  });
});
