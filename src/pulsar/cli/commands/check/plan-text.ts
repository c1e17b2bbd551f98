/** The short plan of some moves, which `check` and `cutover` print alike. It names each client, policy and reason once. */
import {
  acceptText,
  describeItem,
  type InventoryItem,
  refusingClients,
  stopsCutover,
} from '../../../../supervisor/core/inventory/index.js';
import { namespaceOf } from '../../../../supervisor/core/selection/index.js';
import type { PlacedFinding, PlannedMove } from '../../../../supervisor/ports/index.js';
import { listed } from '../../../../supervisor/runtime/index.js';
import { oneLine } from '../../jobs.js';
import { grouped, plural, printable } from '../../status/index.js';
import { summaryOf } from './check-findings.js';
import { headingOf, titleOf } from './check-moves.js';

const WIDTH = 120;
/** How many topics a line names, and how many lines a part of the plan has. */
const MAX = { topics: 3, titled: 8, clients: 16, carried: 8 };

const NO_CLIENT = 'no client is connected';

/** An item, and the topic that has it. */
type Placed = InventoryItem & { readonly topic: string };

/** True if `planLines` covers a finding. A command in a remedy must not be broken into lines. */
export function isInPlan({ severity, command }: PlacedFinding): boolean {
  return severity === 'advice' && command === undefined;
}

/** `keepsClients` is true if the call switches the address of the clients. */
export function planLines(
  moves: readonly PlannedMove[],
  findings: readonly PlacedFinding[],
  keepsClients: boolean,
): readonly string[] {
  const short = shortNames(moves.map(({ topic }) => topic));
  const items = moves.flatMap(({ topic, inventory }) => inventory.map((item) => ({ ...item, topic: short(topic) })));
  const advice = findings.filter((one) => isInPlan(one) && one.code !== 'leftBehind');
  const clients = new Map(moves.flatMap(({ topic, clients }) => (clients ? [[topic, clients] as const] : [])));
  return [
    ...titles(moves).flatMap(wrapped),
    ...(clients.size === 0 ? [] : keepsClients ? clientTable(clients) : restartLines(clients)),
    ...[...carriedLines(items, moves.length), ...leftLines(items, moves.length)].flatMap(wrapped),
    ...summaryOf(advice, MAX.topics).flatMap(({ where, what, remedy, code }) =>
      wrapped(`advice: ${where}: ${what}. Note: ${remedy} (${code})`),
    ),
  ];
}

/** Says how to get past what stops a cut-over. `keepsClients` is true if the call switches the address of the clients. */
export function obstacleLines(moves: readonly PlannedMove[], keepsClients: boolean): readonly string[] {
  const always = moves.flatMap(({ inventory }) => inventory).filter(stopsCutover);
  const running = (keepsClients ? moves : [])
    .flatMap(({ inventory, clients = [] }) => [...clients, ...refusingClients(inventory, clients)])
    .filter(stopsCutover);
  const items = [...always, ...running];
  const kinds = [...new Set(items.flatMap(({ client, kind }) => (client ? [] : kind)))].join(' and ');
  const clients = items.some(({ client }) => client) ? 'the numbered clients' : [];
  const causes = [clients, kinds === '' ? [] : `what is left behind (${kinds})`].flat().join(' and ');
  const text = `before the cut-over, follow the remedies for ${causes}, or add to the move what you have checked:`;
  return items.length === 0 ? [] : [...wrapped(text), ...wrapped(`  ${acceptText(items)}`)];
}

/** An ordinary cut-over restarts all clients, so it does not matter which of them could follow an address. */
function restartLines(byTopic: ReadonlyMap<string, readonly InventoryItem[]>): readonly string[] {
  const roles = [...new Set([...byTopic.values()].flat().map(({ client, what }) => client?.role ?? what))].sort();
  if (roles.length === 0) return [NO_CLIENT];
  return wrapped(
    `clients that you restart at the cut-over: ${listed(roles, MAX.titled)}. To see whether they could keep running instead, give isthmus cutover the options --keep-clients --dry-run`,
  );
}

function titles(moves: readonly PlannedMove[]): readonly string[] {
  const changeOf = ({ topic, as, source, destination, isVerbatim }: PlannedMove) =>
    `${namespaceOf(as) === namespaceOf(topic) ? '' : `, into ${namespaceOf(as)}`}${source === destination ? '' : `, from ${source} to ${destination}`}, ${isVerbatim ? 'verbatim' : 're-batched'}`;
  const headOf = (move: PlannedMove) =>
    `of ${namespaceOf(move.topic)} move from ${move.from} to ${move.to}${changeOf(move)}`;
  return grouped(moves, headOf).map((group) => {
    const names = group.map(
      ({ topic, as }) => lastPart(topic) + (lastPart(as) === lastPart(topic) ? '' : ` as ${lastPart(as)}`),
    );
    return group.length === 1
      ? titleOf(group[0])
      : `${plural(group.length, 'topic')} ${headOf(group[0])}: ${listed(names, MAX.titled)}`;
  });
}

/** One row for the clients with the same role, library and fate. Those that cannot follow come first, and refer to their reason. */
export function clientTable(byTopic: ReadonlyMap<string, readonly InventoryItem[]>): readonly string[] {
  const short = shortNames([...byTopic.keys()]);
  const items = [...byTopic].flatMap(([topic, all]) => all.map((item) => ({ ...item, topic: short(topic) })));
  if (items.length === 0) return [NO_CLIENT];
  const isOpen = ({ fate, isAccepted }: InventoryItem) => fate === 'leftBehind' && isAccepted !== true;
  const reasonOf = ({ why, remedy }: InventoryItem) => `${why}. Remedy: ${remedy}`;
  const reasons = [...new Set(items.filter(isOpen).map(reasonOf))];
  const clients = grouped(items, ({ topic, what }) => `${topic} ${what}`).map((risks) => {
    const [{ topic, what, client: { role, version } = { role: what, version: '' } }] = risks;
    const numbers = risks.filter(isOpen).map((risk) => `(${reasons.indexOf(reasonOf(risk)) + 1})`);
    const accepted = risks.some(({ isAccepted }) => isAccepted) ? ', as accepted' : '';
    const fate = numbers.length > 0 ? `needs a restart ${numbers.join(' ')}` : `follows${accepted}`;
    const rank = Math.min(
      ...risks.map((risk) =>
        isOpen(risk) ? reasons.indexOf(reasonOf(risk)) : reasons.length + (risk.isAccepted ? 0 : 1),
      ),
    );
    return { topic, role, library: version.replace(/^Pulsar[- ]/, ''), fate, rank };
  });
  const rows = [...grouped(clients, ({ role, library, fate }) => JSON.stringify([role, library, fate]))]
    .sort(([a], [b]) => a.rank - b.rank || a.role.localeCompare(b.role))
    .map((group) => [
      group[0].role,
      listed(
        group.map(({ topic }) => topic),
        1,
      ),
      group[0].library,
      group[0].fate,
    ]);
  const table = [['CLIENT', 'TOPIC', 'LIBRARY', 'IF ITS ADDRESS IS SWITCHED'], ...rows.slice(0, MAX.clients)];
  const widthOf = (column: number) => Math.max(...table.map((row) => row[column]?.length ?? 0));
  return [
    ...table.map((row) => safe(`  ${row.map((cell, column) => cell.padEnd(widthOf(column))).join('  ')}`.trimEnd())),
    ...rest(rows.length - MAX.clients, '  '),
    ...reasons.flatMap((reason, i) => wrapped(`(${i + 1}) ${reason}`)),
  ];
}

/** Subscriptions and schemas are only counted, and the title names the retry topics. */
function carriedLines(items: readonly Placed[], topics: number): readonly string[] {
  const carried = [undefined, 'start', 'cutover'].flatMap((when) =>
    items.filter(({ fate, kind, due }) => fate === 'carried' && kind !== 'retryTopics' && due === when),
  );
  const isCounted = ({ kind }: Placed) => kind === 'subscriptions' || kind === 'schemas';
  const lines = grouped(
    carried,
    (item) => `${headingOf(item)} ${isCounted(item) ? item.kind : describeItem(item)}`,
  ).map((group) => {
    const [first] = group;
    const counted =
      first.kind === 'schemas'
        ? `the schemas of ${plural(group.length, 'topic')}`
        : plural(group.length, 'subscription');
    return `${headingOf(first)}: ${isCounted(first) ? counted : describeItem(first) + placeOf(group, topics)}`;
  });
  return [...lines.slice(0, MAX.carried), ...rest(lines.length - MAX.carried, 'carried: ')];
}

function leftLines(items: readonly Placed[], topics: number): readonly string[] {
  const left = items.filter(({ fate }) => fate === 'leftBehind');
  return grouped(left, ({ why, remedy, isAccepted, canLose }) =>
    JSON.stringify([why, remedy, isAccepted, canLose]),
  ).map((group) => {
    const [first] = group;
    const what = listed(
      grouped(group, (item) => item.what).map((same) => same[0].what + placeOf(same, topics)),
      MAX.titled,
    );
    const remedy = first.isAccepted ? '' : `. Remedy: ${first.remedy}`;
    return `${headingOf(first)}: ${describeItem({ ...first, what })}${remedy}${stopsCutover(first) ? '. This stops the cut-over' : ''}`;
  });
}

function placeOf(items: readonly Placed[], topics: number): string {
  const names = [...new Set(items.map(({ topic }) => topic))];
  return names.length === topics ? '' : ` [${listed(names, MAX.topics)}]`;
}

function rest(count: number, start: string): readonly string[] {
  return count > 0 ? [`${start}${count} more, which isthmus check --verbose lists`] : [];
}

function lastPart(topic: string): string {
  return topic.slice(namespaceOf(topic).length + 1);
}

/** Topics of one namespace are named without it. */
function shortNames(topics: readonly string[]): (topic: string) => string {
  return new Set(topics.map(namespaceOf)).size === 1 ? lastPart : (topic) => topic;
}

/** Clients choose their version and the names of their subscriptions, so these must not move the cursor of a terminal. */
function safe(text: string): string {
  return printable(oneLine(text));
}

/** Breaks a text at its spaces. The later lines are indented by four. */
export function wrapped(text: string): readonly string[] {
  const lines: string[] = [];
  for (const word of safe(text).split(/(?<=\S) /)) {
    const last = lines.pop();
    if (last === undefined) lines.push(word);
    else lines.push(...(last.length + 1 + word.length <= WIDTH ? [`${last} ${word}`] : [last, `    ${word}`]));
  }
  return lines;
}
