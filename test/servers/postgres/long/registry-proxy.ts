/** An HTTP proxy before the schema registry, which can fail in the ways of an outage. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { onTestFinished } from 'vitest';
import { freePort } from '../../../../scripts/free-ports.js';

export type Fault = 'refused' | 'reset' | 'hang' | { readonly status: number; readonly body: unknown };

export interface RegistryProxy {
  readonly url: string;
  /** The path of each request so far. */
  readonly requests: string[];
  /** Fails the requests whose path begins with `prefix`. */
  fail(fault: Fault, prefix?: string): void;
  recover(): void;
}

/** The proxy ends with the test. */
export async function startRegistryProxy(registryUrl: string): Promise<RegistryProxy> {
  const requests: string[] = [];
  let failing: { readonly fault: Fault; readonly prefix: string } | undefined;
  const server = createServer(async ({ url: path = '', socket }, response) => {
    requests.push(path);
    const fault = failing !== undefined && path.startsWith(failing.prefix) ? failing.fault : undefined;
    if (fault === 'hang') return;
    if (typeof fault === 'string') return void socket.destroy();
    if (fault !== undefined)
      return void response
        .writeHead(fault.status)
        .end(typeof fault.body === 'string' ? fault.body : JSON.stringify(fault.body));
    const real = await fetch(registryUrl + path);
    response.writeHead(real.status, { 'content-type': 'application/json' }).end(await real.text());
  });
  const port = await freePort();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const close = () => server.close().closeAllConnections();
  onTestFinished(close);
  return {
    url: `http://127.0.0.1:${port}`,
    requests,
    fail: (fault, prefix = '/') => {
      failing = { fault, prefix };
      if (fault === 'refused') close();
    },
    recover: () => {
      failing = undefined;
      if (!server.listening) server.listen(port, '127.0.0.1');
    },
  };
}
