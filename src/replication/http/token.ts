import { IsthmusError } from '../../modules/errors.js';
import { checkToken } from '../../platform/http/index.js';

/** Throws `invalidArgument` for a missing or malformed token, and never shows the token. */
export function requiredToken(name: string, token: unknown): string {
  if (token !== undefined && token !== '') return checkToken(token, name);
  const remedy = 'give it a secret, and check the environment variable that it comes from';
  throw new IsthmusError('invalidArgument', `${name} is ${token === '' ? 'empty' : 'missing'}: ${remedy}`);
}
