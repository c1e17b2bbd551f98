/** Prints the events of a supervisor that need an operator, while the host reads no events. */

import { messageOf } from '../../../modules/errors.js';
import { placeText } from '../../core/health/index.js';
import { log } from '../event-log.js';
import type { SupervisorEvent } from './types.js';

export function logSupervisorEvent(event: SupervisorEvent): void {
  if (event.type === 'failed') log(placeText(event.place), messageOf(event.error));
  if (event.type === 'notice') log(placeText(event.place), event.message);
  if (event.type !== 'problem') return;
  const { code, place, cause, remedy } = event.problem;
  log(placeText(place), event.change === 'began' ? `${code}: ${cause}. Remedy: ${remedy}` : `${code} has ended`);
}
