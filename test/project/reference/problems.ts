/** The problems with their alerts and remedies, the reasons for which replication waits, and the errors of the library. */
import { parse } from 'yaml';
import { PROBLEM_KINDS, remedyForStop } from '../../../src/supervisor/core/health/index.js';
import { STOP_REASONS, type StopReason } from '../../../src/supervisor/core/replication/index.js';
import { CREATION_REASONS } from '../../../src/supervisor/core/topic-creation/index.js';
import { read } from '../manual.js';
import { explanationsIn } from './comments.js';
import { code, sentence, table } from './markdown.js';

interface Alert {
  readonly alert: string;
  readonly expr: string;
  readonly for?: string;
}

const ALERTS: readonly Alert[] = parse(read('deploy/alerts.yaml')).groups[0].rules;

/** True if the alert selects `isthmus_problem` with these labels, by selectors such as `code!~"a|b"`. */
export function firesFor({ expr }: Pick<Alert, 'expr'>, labels: Readonly<Record<string, string>>): boolean {
  const [, selectors = ''] = /isthmus_problem\{(.*)\}/s.exec(expr) ?? [];
  const all = Array.from(selectors.matchAll(/(\w+)(=~|!~|=)"([^"]*)"/g));
  return (
    all.length > 0 &&
    all.every(([, name = '', how, values = '']) => values.split('|').includes(labels[name] ?? '') === (how !== '!~'))
  );
}

const PROBLEMS = Object.entries(PROBLEM_KINDS).map(([name, kind]) => ({ name, ...kind }));
const link = (name: string) => `[${name}](#${name.toLowerCase()})`;

export function problemParts(): Record<string, string> {
  const explanations = explanationsIn('src/supervisor/core/health/codes.ts', 'PROBLEM_KINDS');
  const entries = PROBLEMS.map(({ name, severity, remedy }) => {
    const { meaning, advice = sentence(remedy) } = explanations.get(name) ?? {};
    return `### ${name}\n\n- **${severity === 'critical' ? 'Critical' : 'Warning'}:** ${meaning}\n- **Do:** ${advice}`;
  });
  const alerts = ALERTS.map((alert) => {
    const own = PROBLEMS.filter(({ name, severity }) => firesFor(alert, { code: name, severity }));
    return [
      code(alert.alert),
      alert.for ?? 'at once',
      own.map(({ name }) => link(name)).join(', ') || link(alert.alert),
    ];
  });
  return { alerts: table(['alert', 'fires after', 'see'], alerts), problems: entries.join('\n\n') };
}

function explained(file: string, ...declarations: readonly string[]): string {
  const all = declarations.flatMap((name) => [...explanationsIn(file, name)]);
  return table(
    ['reason', 'meaning', 'do'],
    all.map(([name, { meaning, advice = '' }]) => [code(name), meaning, advice]),
  );
}

export function reasonParts(): Record<string, string> {
  const stopped = Object.entries(STOP_REASONS).map(([reason, text]) => {
    const place = { topic: 'TOPIC', from: 'SOURCE', to: 'DESTINATION' };
    const { remedy, command } = remedyForStop(reason as StopReason, place);
    const advice = command === undefined ? remedy : `${remedy}: ${code(`isthmus ${command[0]} TOPIC`)}`;
    return [code(reason), text.replace(/(?<=\.) .*/, ''), sentence(advice)];
  });
  const creation = Object.entries(CREATION_REASONS).map(([reason, text]) => [code(reason), text]);
  return {
    stopped: table(['reason', 'meaning', 'do'], stopped),
    held: explained('src/supervisor/core/replication/counters.ts', 'UNSENDABLE', 'HoldReason'),
    waits: explained('src/supervisor/core/replication/segment/segment-events.ts', 'SegmentWait'),
    creation: table(['reason', 'meaning, and what to do'], creation),
  };
}

export function errorParts(): Record<string, string> {
  const codes = explanationsIn('src/modules/errors.ts', 'IsthmusErrorCode');
  return {
    errors: table(
      ['code', 'meaning'],
      Array.from(codes, ([name, { meaning }]) => [code(name), meaning]),
    ),
  };
}
