/** The shared parts of the routes of the admin REST API. */
import type { HttpAnswer } from '../machine/network.js';
import type { Broker } from './broker.js';
import { type Policies, partsOf } from './disk.js';

export interface Call {
  readonly broker: Broker;
  readonly role: string;
  /** The first group of the pattern: the name of a topic or a namespace. */
  readonly name: string;
  readonly more: readonly string[];
  readonly query: URLSearchParams;
  readonly body: unknown;
  /** For a route that answers later. */
  answer(answer: HttpAnswer): void;
}

/** A route returns undefined if it answers later, or never. */
export type Handler = (call: Call) => HttpAnswer | undefined;
export type Route = readonly [pattern: RegExp, handle: Handler];

/** In `line`, TOPIC and NAMESPACE stand for names with their slashes, and `*` for one more part of the path. */
export function route(line: string, handle: Handler): Route {
  const pattern = line
    .replaceAll('*', '([^/]+)')
    .replace('TOPIC', '([^/]+/[^/]+/[^/]+)')
    .replace('NAMESPACE', '([^/]+/[^/]+)');
  return [new RegExp(`^${pattern}$`), handle];
}

export const DONE: HttpAnswer = { status: 204, text: '' };

/** A value that is not set gives an empty text. */
export function ok(value: unknown): HttpAnswer {
  return { status: 200, text: JSON.stringify(value) ?? '' };
}

export function failure(status: number, reason: string): HttpAnswer {
  const wrapped = `\n --- An unexpected error occurred in the server ---\n\nMessage: ${reason}\n\nStacktrace:\n`;
  return { status, text: JSON.stringify({ reason: status === 500 ? wrapped : reason }) };
}

/** The answer of Pulsar's web server to a client that accepts JSON, if this version lacks the route. */
export function unknownRoute(url: string): HttpAnswer {
  return { status: 404, text: JSON.stringify({ message: 'Not Found', url, status: '404' }) };
}

export function ofNamespace(handle: (call: Call, policies: Policies) => ReturnType<Handler>): Handler {
  return (call) => {
    if (call.broker.foreignNamespaces.has(partsOf(call.name).namespace))
      return failure(412, 'Namespace missing local cluster name in clusters list');
    const policies = call.broker.disk.namespaces.get(partsOf(call.name).namespace);
    return policies ? handle(call, policies) : failure(404, 'Namespace does not exist');
  };
}
