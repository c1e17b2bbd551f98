/** TCP servers between clients and brokers: a load balancer, an SNI proxy, and a relay of Pulsar's frames. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import {
  type BaseCommand,
  type Command,
  decodeCommand,
  encodeCommand,
} from '../../src/pulsar/adapter/protocol/commands.js';
import { FrameDecoder, FrameWriter } from '../../src/pulsar/adapter/protocol/frames.js';

/** A server of this process on 127.0.0.1. */
export interface Gateway {
  readonly port: number;
  /** Stops listening, and ends all connections. */
  close(): void;
}

export interface Listening {
  /** Default: any free port. */
  readonly port?: number;
  /** If given, the gateway terminates TLS with this certificate and key, in PEM. */
  readonly tls?: { readonly cert: string; readonly key: string };
}

/** Passes each connection to the next of the ports that `targets` returns. Skips ports that refuse the connection. */
export function loadBalancer(targets: () => readonly number[], listening: Listening = {}): Promise<Gateway> {
  let turn = 0;
  return listen(listening, async (client) => {
    const ports = targets();
    const first = turn++ % ports.length;
    const server = await dial(client, [...ports.slice(first), ...ports.slice(0, first)]);
    if (server !== undefined) client.pipe(server).pipe(client);
  });
}

/** Passes each TLS connection, still encrypted, to the port that `route` returns for the server name in its first record. */
export function sniProxy(route: (serverName: string) => number | undefined): Promise<Gateway> {
  return listen({}, async (client) => {
    let hello = Buffer.alloc(0);
    while (hello.length < 5 || hello.length < 5 + hello.readUInt16BE(3)) {
      const chunk: Buffer | null = client.read();
      if (chunk === null) await once(client, 'readable');
      else hello = Buffer.concat([hello, chunk]);
    }
    const port = route(serverNameIn(hello));
    const server = await dial(client, port === undefined ? [] : [port]);
    server?.write(hello);
    if (server !== undefined) client.pipe(server).pipe(client);
  });
}

/** Reads the extension `server_name` of a ClientHello (RFC 6066, 3). Returns '' if there is none. */
function serverNameIn(hello: Buffer): string {
  // Skip the headers, the version and the random bytes; then the session id, the cipher suites and the compression methods.
  let at = 43;
  for (const sizeBytes of [1, 2, 1]) at += sizeBytes + hello.readUIntBE(at, sizeBytes);
  for (at += 2; at + 4 <= hello.length; at += 4 + hello.readUInt16BE(at + 2)) {
    if (hello.readUInt16BE(at) === 0) return hello.toString('latin1', at + 9, at + 9 + hello.readUInt16BE(at + 7));
  }
  return '';
}

/** Decides about a command in either direction. A replacement has only the fields that isthmus knows, and no entry. */
export type Edit = (command: BaseCommand) => Command | 'pass' | 'drop';

/** Passes Pulsar's frames between clients and a port. `editor` is called for each connection. */
export function frameRelay(target: number, editor: () => Edit, listening: Listening = {}): Promise<Gateway> {
  return listen(listening, async (client) => {
    const server = await dial(client, [target]);
    if (server === undefined) return;
    const edit = editor();
    passFrames(client, server, edit);
    passFrames(server, client, edit);
  });
}

function passFrames(from: Socket, to: Socket, edit: Edit): void {
  const writer = new FrameWriter();
  const decoder = new FrameDecoder(2 ** 30, (bytes, start, commandEnd, end) => {
    const decision = edit(decodeCommand(bytes.subarray(start, commandEnd)));
    // The two sizes of a frame stand before its command.
    if (decision === 'pass') to.write(bytes.subarray(start - 8, end));
    else if (decision !== 'drop') {
      writer.add(encodeCommand(decision));
      for (const piece of writer.take()) to.write(piece);
    }
  });
  from.on('data', (chunk: Buffer) => {
    if (decoder.push(chunk) !== undefined) from.destroy();
  });
}

async function listen({ port = 0, tls }: Listening, serve: (client: Socket) => Promise<void>): Promise<Gateway> {
  const clients = new Set<Socket>();
  const accept = (client: Socket) => {
    clients.add(client);
    client.setNoDelay(true).on('error', () => undefined);
    client.once('close', () => clients.delete(client));
    serve(client).catch(() => client.destroy());
  };
  const server = tls === undefined ? createServer(accept) : createTlsServer(tls, accept);
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    close() {
      server.close();
      for (const client of clients) client.destroy();
    },
  };
}

/** Connects to the first port that accepts, for as long as `client` is connected. Ends `client` if no port accepts. */
async function dial(client: Socket, ports: readonly number[]): Promise<Socket | undefined> {
  for (const port of ports) {
    const server = connect({ host: '127.0.0.1', port, noDelay: true }).on('error', () => undefined);
    const isConnected = await once(server, 'connect').then(
      () => true,
      () => false,
    );
    if (!isConnected) continue;
    if (client.destroyed) server.destroy();
    client.once('close', () => server.destroy());
    server.once('close', () => client.destroySoon());
    return server;
  }
  client.destroy();
  return undefined;
}
