/** Names that a shell and the program take as they are. A star would be a pattern, and a leading dash an option. */
const PLAIN = /^\w[\w@+:,./-]*$/;

/** Names the switch that makes `standby` a mirror of `active`. It is a command to paste only if all names are plain. */
export function switchAdvice(topic: string, subscription: string, standby: string, active: string): string {
  if (![topic, subscription, standby, active].every((name) => PLAIN.test(name)))
    return `switch this subscription from ${standby} to ${active}`;
  return `run: ${['isthmus', 'switch', topic, subscription, '--from', standby, '--to', active].join(' ')}`;
}
