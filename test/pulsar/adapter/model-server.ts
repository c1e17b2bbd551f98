/** Serves the model of a broker from `test/world` on local sockets and in real time, for programs in other processes. */
import { once } from 'node:events';
import { createServer as createHttpServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { Broker } from '../../world/broker/broker.js';
import { Loop, Process } from '../../world/machine/loop.js';

const SETTINGS = { entriesPerLedger: 50_000, checkMs: 60_000, workMs: 1, hasSuperUser: true };
const TICK_MS = 20;

export interface ModelServer {
  readonly model: Broker;
  readonly serviceUrl: string;
  readonly adminUrl: string;
  close(): void;
}

/** `beforeRequest` can delay a request to the admin REST API. A request that the model does not know throws an uncaught error. */
export async function serveModel(
  name: string,
  beforeRequest?: (request: IncomingMessage) => unknown,
): Promise<ModelServer> {
  const loop = new Loop(1);
  loop.nowMs = Date.now();
  const model = new Broker(loop, name, SETTINGS);
  model.soon = (run) => void setImmediate(run);
  const client = new Process(loop, 'client');
  const sockets = new Set<Socket>();

  const accept = (socket: Socket) => {
    const peer = model.accept(
      { onBytes: (bytes) => void socket.write(bytes), onClose: () => socket.destroy() },
      client,
    );
    sockets.add(socket);
    socket.on('data', (bytes: Buffer) => peer.onBytes(bytes));
    socket.on('error', () => undefined);
    socket.on('close', () => {
      sockets.delete(socket);
      peer.onClose();
    });
  };
  const answer = async (request: IncomingMessage, response: ServerResponse) => {
    const body = (await text(request)) || undefined;
    await beforeRequest?.(request);
    const url = new URL(request.url ?? '', 'http://model.invalid');
    model.serve({ method: request.method ?? '', url, body }, client, (given) =>
      given === undefined ? response.destroy() : response.writeHead(given.status).end(given.text),
    );
  };
  const [binary, admin] = [createServer({ noDelay: true }, accept), createHttpServer(answer)];

  let timer: NodeJS.Timeout | undefined;
  const tick = () => {
    timer = setTimeout(
      () => loop.run(Math.max(0, Date.now() - loop.nowMs)).then(() => binary.listening && tick()),
      TICK_MS,
    );
  };
  const [serviceUrl, adminUrl] = [await listen('pulsar', binary), await listen('http', admin)];
  tick();
  const close = () => {
    clearTimeout(timer);
    for (const socket of sockets) socket.destroy();
    admin.closeAllConnections();
    for (const server of [binary, admin]) server.close();
  };
  return { model, serviceUrl, adminUrl, close };
}

async function listen(scheme: string, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
