import { type CreationPolicy, policyFromConfig as read } from '../core/index.js';
import { IsthmusError } from '../modules/errors.js';

/** @deprecated Import it from `isthmus/core`. @hidden */
export function policyFromConfig(config: Readonly<Record<string, unknown>>): CreationPolicy {
  if (String(config.requireSameShape) === 'true') {
    throw new IsthmusError(
      'invalidArgument',
      'requireSameShape does not exist any more: layouts that differ are joined',
    );
  }
  return read(config);
}
