/**
 * Returns a new name for a temporary reader. Brokers decode it as a part of a URL, so the name of an application's subscription
 * must not bring a percent sign into it.
 */
import { randomId } from '../../../platform/index.js';
export function newReaderName(prefix: string): string {
  return `${prefix.replaceAll('%', '_')}.${randomId()}`;
}
