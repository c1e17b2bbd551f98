/**
 * A local socket that records Pulsar's commands, and gives the answers that a test dictates. It has no topics and none of Pulsar's
 * rules. It is for what the model of a broker cannot do: broken frames, missing answers, redirects, proxies and refused tokens.
 * Other tests use `model-broker.ts` or `model-server.ts`.
 */

import type { AddressInfo } from 'node:net';
import { createServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import {
  type BaseCommand,
  type Command,
  decodeCommand,
  encodeCommand,
} from '../../../../src/pulsar/adapter/protocol/commands.js';
import { FrameDecoder } from '../../../../src/pulsar/adapter/protocol/frames.js';
import {
  createPulsarClient,
  type PulsarClient,
  type PulsarClientOptions,
} from '../../../../src/pulsar/adapter/protocol/index.js';

type Name = Exclude<keyof BaseCommand, 'type'>;

type Script = {
  readonly [N in Name]?: (body: NonNullable<BaseCommand[N]>, peer: Peer) => Command | readonly Command[] | undefined;
};

/** Returns the bytes of a frame with a command, and with an entry if one is given. */
export function frameOf(command: Uint8Array, entry: Uint8Array = new Uint8Array()): Buffer {
  const sizes = Buffer.alloc(8);
  sizes.writeUInt32BE(4 + command.length + entry.length, 0);
  sizes.writeUInt32BE(command.length, 4);
  return Buffer.concat([sizes, command, entry]);
}

export class Peer {
  /** All received commands except for pings. */
  readonly commands: BaseCommand[] = [];
  readonly entries: Uint8Array[] = [];
  pings = 0;
  pongs = 0;
  hasEnded = false;
  /** For each chunk that the socket has received, the names of its commands. */
  readonly pieces: Name[][] = [];

  constructor(readonly socket: Socket) {}

  send(...commands: readonly Command[]): void {
    this.socket.write(Buffer.concat(commands.map((command) => frameOf(encodeCommand(command)))));
  }

  sendEntry(command: Command, bytes: Uint8Array): void {
    this.socket.write(frameOf(encodeCommand(command), bytes));
  }

  of<N extends Name>(name: N): readonly NonNullable<BaseCommand[N]>[] {
    return this.commands.flatMap((command) => command[name] ?? []) as readonly NonNullable<BaseCommand[N]>[];
  }
}

export interface ScriptedBroker {
  readonly url: string;
  readonly peers: readonly Peer[];
  /** Makes the broker refuse new connections. */
  close(): void;
  of<N extends Name>(name: N): readonly NonNullable<BaseCommand[N]>[];
}

/** Starts a broker that stops when the test ends. By default, it grants every request and owns every topic. */
export async function scriptedBroker(script: Script = {}): Promise<ScriptedBroker> {
  const peers: Peer[] = [];
  const server = createServer((socket) => {
    const peer = new Peer(socket);
    peers.push(peer);
    const all = { ...granting(url), ...script } as Record<string, (body: unknown, peer: Peer) => unknown>;
    let names: Name[] = [];
    const decoder = new FrameDecoder(10_000_000, (bytes, start, commandEnd, end) => {
      const command = decodeCommand(bytes.subarray(start, commandEnd));
      const name = Object.keys(command).find((key) => key !== 'type') as Name;
      names.push(name);
      if (name === 'ping') peer.pings++;
      else if (name === 'pong') peer.pongs++;
      else peer.commands.push(command);
      if (name === 'send') peer.entries.push(bytes.subarray(commandEnd, end));
      peer.send(...([all[name]?.(command[name], peer) ?? []].flat() as Command[]));
    });
    socket.on('error', () => undefined);
    socket.on('close', () => {
      peer.hasEnded = true;
    });
    socket.on('data', (chunk: Buffer) => {
      names = [];
      peer.pieces.push(names);
      decoder.push(chunk);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const url = `pulsar://127.0.0.1:${(server.address() as AddressInfo).port}`;
  onTestFinished(() => {
    for (const { socket } of peers) socket.destroy();
    server.close();
  });
  return { url, peers, close: () => void server.close(), of: (name) => peers.flatMap((peer) => peer.of(name)) };
}

/** The default answers, which grant every request. Pings get no answer, because some tests need a silent connection. */
function granting(url: string): Script {
  let stored = 0n;
  return {
    connect: () => connected(),
    lookup: ({ requestId }) => lookedUp(requestId, url),
    producer: ({ requestId, producerName }) => ({
      producerSuccess: { requestId, producerName: producerName || 'made' },
    }),
    send: ({ producerId, sequenceId }) => ({
      sendReceipt: { producerId, sequenceId, messageId: { ledgerId: 1n, entryId: stored++ } },
    }),
    closeProducer: ({ requestId }) => ({ success: { requestId } }),
    subscribe: ({ requestId }) => ({ success: { requestId } }),
    closeConsumer: ({ requestId }) => ({ success: { requestId } }),
  };
}

export function connected(maxMessageSize = 5 * 1024 * 1024): Command {
  const featureFlags = { supportsScalableTopics: true };
  return { connected: { serverVersion: 'scripted', protocolVersion: 21, maxMessageSize, featureFlags } };
}

export function lookedUp(requestId: bigint, brokerServiceUrl: string): Command {
  return { lookupResponse: { requestId, response: 1, brokerServiceUrl } };
}

/** A command handler that does not reply, so that the test can send the reply later. */
export const nothing = () => undefined;

/** Creates a client that is closed after the test. */
export function clientOf(url: string, options: Partial<PulsarClientOptions> = {}): PulsarClient {
  const client = createPulsarClient({ serviceUrls: [url], ...options });
  onTestFinished(() => client.close());
  return client;
}
