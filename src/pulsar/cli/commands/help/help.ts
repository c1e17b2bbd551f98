/** The texts of `isthmus help`. */
import {
  COMMANDS,
  COMMON_OPTIONS,
  type CommandName,
  EXIT_CODES,
  formOf,
  GROUPS,
  isCommand,
  OPTIONS,
  type Option,
  optionsOf,
  takesTopic,
} from '../../commands-and-options.js';

const WIDTH = 100;
const TOPIC_HELP = `TOPIC is tenant/namespace/name, with or without topic:// or persistent://, or a name in public/default.
In a pattern, * stands for any text without a slash. Quote it, so that the shell leaves it alone.`;

const PURPOSE = `isthmus adds disaster recovery, migration and replication to unmodified Apache Pulsar clusters.
To begin, run isthmus init, and choose a job in the file that it writes.`;

const NAMES = Object.keys(COMMANDS).filter(isCommand);

/** Explains one command, or lists all. */
export function helpText(command?: CommandName): string {
  return (command === undefined ? overview() : explanation(command)).join('\n\n');
}

/** The same as data, for tools such as the completion of a shell. */
export function helpDocument(command?: CommandName): object {
  const commands = (command === undefined ? NAMES : [command]).map((name) => {
    const { takes, summary } = COMMANDS[name];
    return { name, summary, arguments: takes, options: Object.fromEntries(optionsOf(name)) };
  });
  return { commands };
}

/** For example `-c, --config FILE`. */
function flagText(name: string, { short, value }: Option): string {
  return `${short === undefined ? '' : `-${short}, `}--${name}${value === undefined ? '' : ` ${value}`}`;
}

function overview(): readonly string[] {
  const rowOf = (name: CommandName): Row => [formOf(name).replace('isthmus ', ''), COMMANDS[name].summary];
  const width = Math.max(...NAMES.map((name) => rowOf(name)[0].length));
  const common = [...COMMON_OPTIONS, 'version' as const].map((name) => optionRow([name, OPTIONS[name]]));
  return [
    PURPOSE,
    'usage: isthmus COMMAND [OPTIONS]',
    ...Object.entries(GROUPS).map(([group, title]) =>
      section(title, NAMES.filter((name) => COMMANDS[name].group === group).map(rowOf), width),
    ),
    section('Options of every command', common),
    TOPIC_HELP,
    section('Exit codes', Object.entries(EXIT_CODES)),
    'For the options of a command: isthmus help COMMAND',
  ];
}

function explanation(command: CommandName): readonly string[] {
  const { summary, details, examples } = COMMANDS[command];
  return [
    `usage: ${formOf(command)} [OPTIONS]`,
    wrapped(`${summary.charAt(0).toUpperCase()}${summary.slice(1)}. ${details ?? ''}`, 0),
    ...(takesTopic(command) ? [TOPIC_HELP] : []),
    section('Options', Array.from(optionsOf(command), optionRow)),
    ...(examples === undefined ? [] : [['Examples:', ...examples.map((call) => `  isthmus ${call}`)].join('\n')]),
  ];
}

type Row = readonly [term: string, text: string];

function optionRow([name, option]: readonly [string, Option]): Row {
  return [flagText(name, option), option.help];
}

function section(title: string, rows: readonly Row[], width = Math.max(...rows.map(([term]) => term.length))): string {
  return [`${title}:`, ...rows.map(([term, text]) => `  ${term.padEnd(width)}  ${wrapped(text, width + 4)}`)].join(
    '\n',
  );
}

function wrapped(text: string, indent: number): string {
  const lines = text.trim().match(new RegExp(`\\S.{0,${WIDTH - indent - 1}}(?= |$)|\\S+`, 'g')) ?? [];
  return lines.join(`\n${' '.repeat(indent)}`);
}
