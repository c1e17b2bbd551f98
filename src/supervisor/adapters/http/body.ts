/** Reads message bodies up to a size limit, and parses them as JSON of limited depth. */
import { IsthmusError } from '../../../modules/errors.js';

/** The deepest accepted nesting of JSON. Messages between clusters have seven levels today; later versions may need more. */
const MAX_DEPTH = 64;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/** The error for a request whose body the host's server has read, and has not passed on. */
export function consumedBody(): IsthmusError {
  return new IsthmusError(
    'invalidOperation',
    'a body parser has read the request before the handler: mount the handler before that parser; in Fastify, use `removeAllContentTypeParsers`',
  );
}

/**
 * Returns the bytes of a body. If the content-length header or the received bytes exceed `maxBytes`, stops reading and returns
 * undefined. Rejects when the stream breaks.
 */
export async function readLimited(
  { body, headers }: Pick<Request | Response, 'body' | 'headers'>,
  maxBytes: number,
): Promise<Uint8Array | undefined> {
  if (body === null) return new Uint8Array();
  const reader = body.getReader();
  const chunks: Uint8Array[] = [];
  let length = Number(headers.get('content-length') ?? 0);
  if (length <= maxBytes) {
    length = 0;
    for (let read = await reader.read(); !read.done; read = await reader.read()) {
      chunks.push(read.value);
      length += read.value.byteLength;
      if (length > maxBytes) break;
    }
  }
  if (length <= maxBytes) return Buffer.concat(chunks, length);
  await reader.cancel().catch(() => undefined);
  return undefined;
}

/** Parses a body. Throws `invalidState` if it is not UTF-8, not JSON, or nested too deeply. */
export function parseJson(bytes: Uint8Array): unknown {
  let text: string;
  try {
    text = new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch (cause) {
    throw new IsthmusError('invalidState', 'body is not UTF-8', { cause });
  }
  if (isDeeperThan(text, MAX_DEPTH)) {
    throw new IsthmusError('invalidState', `body is nested more than ${MAX_DEPTH} deep`);
  }
  try {
    return JSON.parse(text) as unknown;
  } catch {
    // The parser's error quotes the body, which has the token if a proxy echoes the request.
    throw new IsthmusError('invalidState', 'body is not JSON');
  }
}

/** True if brackets outside strings are nested deeper than `maxDepth`, which could overflow the stack of later code. */
function isDeeperThan(json: string, maxDepth: number): boolean {
  let depth = 0;
  let inText = false;
  for (let i = 0; i < json.length; i++) {
    const unit = json.charCodeAt(i);
    if (inText) {
      if (unit === BACKSLASH) i++;
      else if (unit === QUOTE) inText = false;
    } else if (unit === QUOTE) inText = true;
    else if (unit === 0x5b || unit === 0x7b) {
      if (++depth > maxDepth) return true;
    } else if (unit === 0x5d || unit === 0x7d) depth--;
  }
  return false;
}
