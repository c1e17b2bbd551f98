/** The findings for what the check should have covered, and could not read. */
import { placeText } from '../../../supervisor/core/health/index.js';
import type { PlacedFinding } from '../../../supervisor/ports/index.js';

type Place = PlacedFinding['place'];

/** `what` is a plural, such as `its topics`. */
export function notChecked(place: Place, what: string, reason: string): PlacedFinding {
  const remedy = 'remove the cause, and check again';
  return {
    severity: 'fault',
    code: 'notChecked',
    place,
    where: placeText(place),
    what: `${what} were not checked: ${reason}`,
    remedy,
  };
}

/** It is no fault, because isthmus works without the permissions of a tenant admin. */
export function policiesHidden(place: Place): PlacedFinding {
  const remedy = 'name a layoutToken of a tenant admin, who may read them';
  return {
    severity: 'advice',
    code: 'notChecked',
    place,
    where: placeText(place),
    what: 'its policies were not checked',
    remedy,
  };
}
