/** The admin REST API: checks the token of a request, and finds its route. */
import type { HttpAnswer, HttpRequest } from '../machine/network.js';
import { credentialsOf, mayUse } from './access.js';
import type { Broker } from './broker.js';
import { NotModelled } from './refusal.js';
import { ATTRIBUTE_ROUTES } from './rest-attributes.js';
import { CLASSIC_ROUTES } from './rest-classic.js';
import { NAMESPACE_ROUTES } from './rest-namespaces.js';
import { failure, unknownRoute } from './rest-route.js';
import { SUBSCRIPTION_ROUTES } from './rest-subscriptions.js';
import { TOPIC_ROUTES } from './rest-topics.js';

const ROUTES = [...TOPIC_ROUTES, ...CLASSIC_ROUTES, ...SUBSCRIPTION_ROUTES, ...NAMESPACE_ROUTES, ...ATTRIBUTE_ROUTES];

export function answerRest(broker: Broker, request: HttpRequest, answer: (answer: HttpAnswer) => void): void {
  const { method, url, body, token } = request;
  if (!broker.admitsRequest())
    return answer({ status: 429, text: '<html><h2>HTTP ERROR 429 Too Many Requests</h2></html>' });
  const role = credentialsOf(broker, token)?.role;
  if (role === undefined)
    return answer({ status: 401, text: '<html><h2>HTTP ERROR 401 Authentication required</h2></html>' });
  const isRefused = broker.refusesForLoad() || broker.failingPaths.has(url.pathname);
  if (method === 'DELETE') broker.refusedDeletions[isRefused ? 'add' : 'delete'](url.pathname);
  if (isRefused) return answer(failure(503, 'The broker is too busy'));
  const line = `${method} ${url.pathname.replace(/^\/admin\/(v2\/)?/, '')}`;
  if (broker.settings.olderVersion !== undefined && / (scalable|segments)\//.test(line))
    return answer(unknownRoute(url.pathname));
  for (const [pattern, handle] of ROUTES) {
    const [, given = '', ...more] = pattern.exec(line) ?? [];
    if (given === '') continue;
    const isPlain = !broker.settings.decodesNames && / (scalable|segments)\//.test(line);
    const name = isPlain ? given : decodeURIComponent(given);
    const action = / persistent\/.*\/subscription\//.test(line) ? 'consume' : undefined;
    if (name.includes('/') && !mayUse(broker, role, name, action)) return answer(failure(401, 'Unauthorized'));
    const [tooLarge] = body?.match(/(?<="entryId":)\d+/g)?.filter((id) => BigInt(id) >= 2n ** 63n) ?? [];
    if (tooLarge !== undefined) return answer(failure(400, `Numeric value (${tooLarge}) out of range of long`));
    const call = { broker, role, name, more: more.map(decodeURIComponent), query: url.searchParams, answer };
    const result = handle({ ...call, body: body === undefined ? undefined : JSON.parse(body) });
    return result && answer(result);
  }
  throw new NotModelled(line);
}
