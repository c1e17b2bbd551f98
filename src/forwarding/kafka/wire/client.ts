/**
 * Loads `@platformatic/kafka`. The adapter uses its connections, authentication, requests and codecs, but not its `Consumer`: that
 * class gets no metadata while one partition has no leader, and waits for a hung bootstrap broker.
 */
import { IsthmusError, isError, messageOf } from '../../../modules/errors.js';

type Requests = typeof import('@platformatic/kafka/apis');
export type Client = Omit<typeof import('@platformatic/kafka'), keyof Requests> & Requests;

export async function loadClient(): Promise<Client> {
  try {
    const [main, requests] = await Promise.all([import('@platformatic/kafka'), import('@platformatic/kafka/apis')]);
    return { ...main, ...requests };
  } catch (cause) {
    const message =
      'the package @platformatic/kafka cannot be loaded, or is older than 2.20: run `npm install @platformatic/kafka@latest`';
    throw new IsthmusError('invalidOperation', message, { cause });
  }
}

/** The client wraps its errors, and the innermost says what has happened. */
export function reasonOf(error: unknown): string {
  if (!isError(error)) return messageOf(error);
  const inner: unknown = 'errors' in error && Array.isArray(error.errors) ? error.errors[0] : error.cause;
  return isError(inner) ? reasonOf(inner) : error.message;
}
