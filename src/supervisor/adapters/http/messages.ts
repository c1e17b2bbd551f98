/**
 * The wire format of a layout exchange. A request is a POST of `{ cluster, requests: [{ topic, state }] }`. The response is 200
 * with `{ cluster, results: [{ topic, state?, error? }] }` in request order, or another status with `{ cluster, error: { code,
 * message }, state? }`.
 */

export const CONTENT_TYPE = 'application/json';

/**
 * The HTTP status for each error code that fails a whole request. The client also uses these error codes to tell an isthmus
 * response from the response of an unrelated HTTP server.
 */
export const CALL_ERRORS = {
  unauthorized: 401,
  forbidden: 403,
  methodNotAllowed: 405,
  tooLarge: 413,
  unsupportedMediaType: 415,
  invalidRequest: 400,
  unknownTopic: 404,
  internal: 500,
} as const;

export type CallErrorCode = keyof typeof CALL_ERRORS;

export function isCallErrorCode(value: unknown): value is CallErrorCode {
  return typeof value === 'string' && Object.hasOwn(CALL_ERRORS, value);
}
