/** The properties that isthmus stores with the subscription of a standby. */
import { z } from 'zod';
import { entryKey, parseSourcePosition } from '../../../modules/entry/index.js';
import type { Role, Stored } from '../../classic/decide/index.js';

const ROLE = 'isthmus.role';
const MARKS = ['forgotten', 'lost'] as const;
/** Version 0.5.0 has stored `isthmus.unproven`. The next write drops it. */
const OWN = [ROLE, 'isthmus.unproven', ...MARKS.map((mark) => `isthmus.${mark}`)];
/** A broker keeps these itself, for example for delayed messages, and refuses a write that has one. */
const RESERVED = '#pulsar.internal.';
const VERSION = 1;

const STORED_ROLE = z.object({
  version: z.literal(VERSION),
  cluster: z.string(),
  active: z.string(),
  term: z.int().nonnegative(),
  mirror: z.object({ newestLedger: z.coerce.bigint(), departed: z.number() }).optional(),
  isCreated: z.boolean().optional(),
  owners: z.array(z.string()).readonly().optional(),
  selectedBy: z.array(z.string()).readonly().optional(),
  originalAtMs: z.number().optional(),
  isOrphaned: z.boolean().optional(),
  mayBeFailover: z.boolean().optional(),
  isGuess: z.boolean().optional(),
  stop: z.enum(['used', 'kept']).optional(),
  replaced: z.object({ cluster: z.string(), by: z.enum(['mirror', 'unsynced']).optional() }).optional(),
});

export function parseStored(cluster: string, all: Readonly<Record<string, string>>): Stored {
  const others = Object.entries(all).filter(([key]) => !OWN.includes(key) && !key.startsWith(RESERVED));
  const marks = MARKS.map((mark) => [mark, all[`isthmus.${mark}`]] as const);
  return {
    role: parseRole(cluster, all[ROLE]),
    marks: Object.fromEntries(
      marks.flatMap(([mark, text]) => (text === undefined ? [] : [[mark, parseSourcePosition(text)]])),
    ),
    properties: others.length > 0 ? Object.fromEntries(others) : undefined,
  };
}

/** A role that cannot be read, or that a tool has copied from another cluster, counts as none. So the subscription is no mirror. */
function parseRole(here: string, text: string | undefined): Role | undefined {
  if (text === undefined) return undefined;
  try {
    const { version: _, cluster, ...role } = STORED_ROLE.parse(JSON.parse(text));
    return cluster === here ? role : undefined;
  } catch {
    return undefined;
  }
}

export function propertiesOf(cluster: string, { role, marks, properties }: Stored): object {
  const mirror = role?.mirror && { ...role.mirror, newestLedger: String(role.mirror.newestLedger) };
  return {
    ...properties,
    ...Object.fromEntries(MARKS.map((mark) => [`isthmus.${mark}`, marks[mark] && entryKey(marks[mark])])),
    [ROLE]: role && JSON.stringify({ version: VERSION, cluster, ...role, mirror }),
  };
}
