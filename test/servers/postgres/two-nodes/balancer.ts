/** A load balancer before the nodes of one cluster. It takes them in turn, and notes each message that passes. */
import { once } from 'node:events';
import { Agent, createServer, type IncomingMessage, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { messagesIn, textOf } from './messages.js';

export interface Crossing {
  readonly data: string;
  /** The header with the token of the node that has sent it. */
  readonly sender: string | undefined;
  /** The port of the node that has responded. */
  receiver: number | undefined;
  /** The time until the response. */
  waitedMs: number | undefined;
}

export interface Balancer {
  readonly url: string;
  readonly crossings: readonly Crossing[];
}

export async function startBalancer(ports: readonly number[]): Promise<Balancer> {
  // With a timeout, an agent closes an idle connection before its server does.
  const agent = new Agent({ keepAlive: true, timeout: 60_000 });
  const crossings: Crossing[] = [];
  let turn = 0;

  function forward({ method, url: path, headers }: IncomingMessage, body: Buffer, port: number | undefined) {
    return new Promise<IncomingMessage>((resolve, reject) => {
      request({ host: '127.0.0.1', port, method, path, headers, agent }, resolve).on('error', reject).end(body);
    });
  }

  /** As nginx does, it passes a POST on to the next node only if the first node cannot have got it. */
  async function forwardToAny(input: IncomingMessage, body: Buffer): Promise<IncomingMessage> {
    const first = turn++;
    return forward(input, body, ports[first % ports.length]).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ECONNREFUSED') throw error;
      return forward(input, body, ports[(first + 1) % ports.length]);
    });
  }

  const server = createServer(async (input, output) => {
    try {
      const body = await buffer(input);
      const sender = input.headers.authorization;
      const passing = messagesIn(body).map(
        (id): Crossing => ({ data: textOf(id), sender, receiver: undefined, waitedMs: undefined }),
      );
      for (const crossing of passing) crossings.push(crossing);
      const startMs = performance.now();
      const response = await forwardToAny(input, body);
      for (const crossing of passing) {
        crossing.receiver = response.socket.remotePort;
        crossing.waitedMs = performance.now() - startMs;
      }
      const content = await buffer(response);
      output.writeHead(response.statusCode ?? 502, response.headers).end(content);
    } catch {
      output.writeHead(502).end();
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close().closeAllConnections();
    agent.destroy();
  });
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, crossings };
}
