/** The kinds of events and checks that a course can leave out, to narrow a failure down. */
const EVENTS = [
  'lives',
  'lifeless',
  'clones',
  'lateClocks',
  'forgottenPeers',
  'unwoken',
  'unlisting',
  'changes',
] as const;
const CHECKS = ['health', 'lag', 'drops', 'holds'] as const;
const SWITCHES = [...EVENTS, ...CHECKS];

export type Switch = (typeof SWITCHES)[number];

export function switchOf(name: string): Switch {
  const found = SWITCHES.find((one) => one === name);
  if (found === undefined) throw new Error(`expected one of ${SWITCHES.join(', ')}, found ${name}`);
  return found;
}
