/** Helpers for sender tests: start a replication link with one partition, inspect its requests, and script the responses. */
import type { SenderRequest, StoredLink } from '../../../src/https-sender/machine/index.js';
import { manyRecords, type Passage, World, type WorldOptions } from './world.js';

export const isChunk = ({ pool }: SenderRequest) => pool === 'chunk';
export const chunks = (world: World) => world.sent.filter(({ request }) => isChunk(request));
export const side = (world: World) => world.sent.filter(({ request }) => !isChunk(request) && request.method === 'GET');
export const bodyOf = (request: SenderRequest | undefined) => Buffer.from(request?.body ?? []).toString('latin1');
export const payloads = (world: World, remote = 'b') => world.target(remote).stored.map(({ payload }) => payload);
export const counters = (world: World) => world.sender.report();

/** The number of records in each request, in order. */
export const sizes = (world: World) =>
  chunks(world).map(({ request }) => (JSON.parse(bodyOf(request)) as { messages: unknown[] }).messages.length);

/** Starts a simulated sender with one replication link, whose only source partition contains `records`. */
export function started(
  records = manyRecords(10),
  { link = {}, ...options }: { link?: Partial<StoredLink> } & WorldOptions = {},
  passage?: World['passage'],
): World {
  const world = new World(options);
  if (passage !== undefined) world.passage = passage;
  world.remote('b');
  world.link('child', link);
  world.attach('c', 'child', 0, records);
  return world;
}

/** Scripts the responses to the next requests that carry records. Later requests reach the fake target server as usual. */
export function answering(...outcomes: readonly (Passage['outcome'] | undefined)[]): World['passage'] {
  const left = [...outcomes];
  return (request) => {
    const outcome = isChunk(request) ? left.shift() : undefined;
    return outcome === undefined ? {} : { landsMs: undefined, outcome };
  };
}

export const stallLogs = (world: World) =>
  world.logs.map((log) => ('state' in log ? `${log.type} ${log.state}` : log.type));
