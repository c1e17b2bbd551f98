/** The admin REST API: finds the route of a request. */
import type { HttpAnswer, HttpRequest } from '../machine/network.js';
import type { Broker } from './broker.js';
import { NotModelled } from './refusal.js';
import { CLASSIC_ROUTES } from './rest-classic.js';
import { NAMESPACE_ROUTES } from './rest-namespaces.js';
import { TOPIC_ROUTES } from './rest-topics.js';

export function answerRest(broker: Broker, request: HttpRequest, answer: (answer: HttpAnswer) => void): void {
  const { method, url, body } = request;
  const line = `${method} ${url.pathname.replace(/^\/admin\/(v2\/)?/, '')}`;
  for (const [pattern, handle] of [...TOPIC_ROUTES, ...CLASSIC_ROUTES, ...NAMESPACE_ROUTES]) {
    const [, name = '', ...more] = pattern.exec(line) ?? [];
    if (name === '') continue;
    const call = { broker, name, more: more.map(decodeURIComponent), query: url.searchParams, answer };
    const result = handle({ ...call, body: body === undefined ? undefined : JSON.parse(body) });
    return result && answer(result);
  }
  throw new NotModelled(line);
}
