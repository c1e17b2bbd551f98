import { IsthmusError, show } from '../../modules/errors.js';

export function checkSchema(schema: unknown): void {
  if (typeof schema !== 'string' || !/^[a-z_][a-z0-9_]{0,62}$/.test(schema)) {
    const rule = 'must be 1..63 lower-case letters, digits and underscores, and not start with a digit';
    throw new IsthmusError('invalidArgument', `schema is ${show(schema)}: ${rule}`);
  }
}
