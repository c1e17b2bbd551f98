/** To narrow a failure down, `COURSES_WITHOUT=clones,lag` leaves out kinds of events and checks. */
const EVENTS = ['lives', 'lifeless', 'clones', 'lateClocks', 'forgottenPeers', 'unwoken', 'unlisting'] as const;
const CHECKS = ['health', 'lag', 'drops', 'holds'] as const;
const SWITCHES: readonly string[] = [...EVENTS, ...CHECKS];

const off = new Set(process.env.COURSES_WITHOUT?.split(',').filter((name) => name !== ''));
for (const name of off) {
  if (!SWITCHES.includes(name)) throw new Error(`COURSES_WITHOUT has ${name}, which is none of ${SWITCHES.join(', ')}`);
}

export function isOn(name: (typeof EVENTS | typeof CHECKS)[number]): boolean {
  return !off.has(name);
}
