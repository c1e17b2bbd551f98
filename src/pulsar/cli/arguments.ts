/** Parses the command line, by the table of commands. */
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { show } from '../../modules/errors.js';
import { didYouMean } from '../../platform/index.js';
import {
  COMMANDS,
  CONFIG_VARIABLE,
  type CommandName,
  DEFAULT_CONFIG,
  formOf,
  isCommand,
  JOB_WORDS,
  OPTIONS,
  type Option,
  optionsOf,
} from './commands-and-options.js';
import { BYTES, seconds } from './config/index.js';
import { parsePeriod } from './period.js';
import { suggester } from './suggest.js';

export type Call = ReturnType<typeof parseCall>;

export class UsageError extends Error {
  constructor(
    message: string,
    /** The command whose help explains the right call. */
    readonly command?: CommandName,
  ) {
    super(message);
  }
}

/** The pattern for which `--all` stands. */
export const ALL_TOPICS = '*/*/*';

type Variables = Readonly<Record<string, string | undefined>>;

/** Reads the command line. Throws if the command does not exist, or does not accept these arguments and options. */
export function parseCall(args: readonly string[], variables: Variables = process.env) {
  const { positionals, tokens } = parseArgs({ args: [...args], options: OPTIONS, strict: false, tokens: true });
  const flags = tokens.filter((token) => token.kind === 'option');
  const has = (flag: string) => flags.some(({ name }) => name === flag);
  const [name, ...given] = positionals;
  const isAbout = has('help') || has('version');
  const command = isAbout ? 'help' : commandNamed(name, flags);
  // `--help` explains a call however wrong it is.
  if (!isAbout) for (const flag of flags) checkFlag(flag, command);
  const accepted = isAbout ? ['version', 'json'].filter(has).map((flag) => `--${flag}`) : [...args];
  const { values } = parseArgs({ args: accepted, options: OPTIONS, allowPositionals: true });
  if (values.undo && values.terminate)
    throw new UsageError('isthmus cutover: give either --undo or --terminate', command);
  if (values.terminate && (values['keep-clients'] || values['switch-address'] !== undefined))
    throw new UsageError('isthmus cutover: use --terminate in a later call, when the clients have followed', command);
  const subject = isAbout ? [name ?? ''].filter(isCommand) : given;
  const file = values.config ?? (variables[CONFIG_VARIABLE] || undefined);
  const config = file ?? DEFAULT_CONFIG;
  return {
    ...values,
    ...argumentsOf(command, subject, values),
    ...sourceOf(command, values),
    command,
    config,
    log: command === 'run' && values.json ? 'json' : values.log,
    lastSeconds: values.last === undefined ? undefined : numberOf('--last', values.last, seconds(1), command),
    assumedMissing: assumedPeriod(values),
    bytesPerSecond: numberOf('--rate', values.rate, BYTES, command),
    trace: values.trace === undefined ? undefined : topicNamed(values.trace, command),
    // The commands in the log and on the page of `run` are pasted in other folders, so they need an absolute path.
    suggest: suggester(command === 'run' ? resolve(config) : file),
  };
}

interface Flag {
  readonly name: string;
  readonly rawName: string;
  readonly value: string | undefined;
  readonly inlineValue: boolean | undefined;
}

/** The options that were removed, and what replaces them. */
const REMOVED = new Map([
  ['check', 'use isthmus check'],
  ['redirect', 'cut over without it, and restart the clients. To keep them running, use --switch-address'],
]);

/** Ends the sentence about an unknown option. */
function insteadOf({ name }: Flag, known: Iterable<string>): string {
  const step = REMOVED.get(name);
  return step === undefined ? didYouMean(name, known, '--') : `: ${step}`;
}

function commandNamed(name: string | undefined, flags: readonly Flag[] = []): CommandName {
  if (name !== undefined && isCommand(name)) return name;
  const [, answer] = JOB_WORDS.find(([word]) => word.test(name ?? '')) ?? [];
  if (answer !== undefined) throw new UsageError(`there is no command ${name}. ${answer}`);
  const names = Object.keys(COMMANDS);
  const unknown = flags.find((flag) => !Object.hasOwn(OPTIONS, flag.name));
  if (unknown !== undefined) {
    throw new UsageError(`there is no option ${unknown.rawName}${insteadOf(unknown, Object.keys(OPTIONS))}`);
  }
  const known = `: use ${names.join(', ')}`;
  if (name === undefined) throw new UsageError(`a command is missing${known}`);
  if (name === 'version') throw new UsageError('there is no command version. Did you mean --version?');
  throw new UsageError(`there is no command ${name}${didYouMean(name, names) || known}`);
}

function checkFlag(flag: Flag, command: CommandName): void {
  const options = optionsOf(command);
  const option = options.get(flag.name);
  const fault =
    option === undefined
      ? ` has no option ${flag.rawName}${insteadOf(flag, options.keys())}`
      : valueFault(flag, option);
  if (fault !== undefined) throw new UsageError(`isthmus ${command}${fault}`, command);
}

function valueFault({ rawName, value, inlineValue }: Flag, option: Option): string | undefined {
  if (option.type === 'boolean') return value === undefined ? undefined : `: ${rawName} takes no value`;
  if (!value || (!inlineValue && /^-./.test(value))) return `: ${rawName} needs a value: ${rawName} ${option.value}`;
  if (option.choices === undefined || option.choices.includes(value)) return undefined;
  return `: ${rawName} ${value}: ${option.choices.join(' or ')} is needed`;
}

function argumentsOf(command: CommandName, words: readonly string[], { all = false, encoded = false }) {
  const refuse = (fault: string) => new UsageError(`isthmus ${command}: ${fault}`, command);
  const { takes } = COMMANDS[command];
  const given = [...(all ? [ALL_TOPICS] : []), ...words.map((word) => (encoded ? decoded(word, command) : word))];
  if (all && encoded) throw refuse('--encoded is for names, and --all is a pattern');
  if (all && words[0]?.includes('/')) throw refuse(`name either the topic ${words[0]} or --all`);
  const repeated = takes.find((one) => one.endsWith('...]'));
  const most = repeated === undefined ? takes.length : all ? 1 : given.length;
  const [unexpected, missing] = [given[most], takes[given.length]];
  if (unexpected !== undefined) throw refuse(`unexpected argument ${unexpected}`);
  if (missing !== undefined && !missing.startsWith('[')) {
    throw new UsageError(`${missing}${missing === 'TOPIC' ? ' or --all' : ''} is missing: ${formOf(command)}`, command);
  }
  const named = (kind: string) => given.filter((_, i) => (takes[i] ?? repeated)?.includes(kind));
  const segments = named('SEGMENT').map((text) => {
    if (/^\d{1,15}$/.test(text)) return Number(text);
    throw refuse(`segment ${text}: the number of a segment is needed`);
  });
  // An unset variable of a script must not widen a command to all subscriptions.
  if (named('SUBSCRIPTION').includes('')) throw refuse('the name of the subscription is empty');
  const topics = named('TOPIC').map((text) => topicNamed(text, command));
  return {
    /** A name, `tenant/namespace/name`, or a pattern. */
    topic: topics[0],
    /** All names and patterns, for a command that takes several. */
    topics,
    subscription: named('SUBSCRIPTION')[0],
    segments,
    /** The command that `help` explains. */
    subject: named('COMMAND').map((text) => commandNamed(text))[0],
  };
}

function numberOf(flag: string, text: string, { read, rule }: typeof BYTES, command: CommandName): number {
  const value = read(text);
  if (typeof value === 'number') return value;
  throw new UsageError(`isthmus ${command}: ${flag} ${text}: ${rule} is needed`, command);
}

function assumedPeriod({ 'assume-missing': text, repair }: { 'assume-missing'?: string; repair?: boolean }) {
  if (text === undefined) return undefined;
  if (!repair)
    throw new UsageError('isthmus verify: --assume-missing needs --repair. To try it, add --dry-run too', 'verify');
  const period = parsePeriod(text);
  if (typeof period !== 'string') return period;
  throw new UsageError(`isthmus verify: --assume-missing ${text}: ${period}`, 'verify');
}

function decoded(word: string, command: CommandName): string {
  try {
    return decodeURIComponent(word);
  } catch {
    throw new UsageError(`isthmus ${command}: ${word} is not percent-encoded: write %25 for a percent sign`, command);
  }
}

/** `--from` and `--cluster` both name the source cluster, except that `reset --from` says where to start. */
function sourceOf(command: CommandName, { from, cluster }: { readonly from?: string; readonly cluster?: string }) {
  if (command === 'reset') return { cluster, start: (['earliest', 'latest'] as const).find((one) => one === from) };
  if (from !== undefined && cluster !== undefined && from !== cluster) {
    throw new UsageError(`isthmus ${command}: --from and --cluster both name the source: give only one`, command);
  }
  return { cluster: cluster ?? from, start: undefined };
}

/** Turns the spellings that Pulsar's tools accept into `tenant/namespace/name`. */
function topicNamed(text: string, command: CommandName): string {
  const name = plainName(text);
  if (/^[^/]+\/[^/]+\/[^/]+$/.test(name)) return name;
  if (/^[^/]+$/.test(text)) return `public/default/${text}`;
  const [, topic, segmentId] = /^segment:\/\/(.+)\/[\da-f]+-[\da-f]+-(\d+)$/.exec(text) ?? [];
  let rule = 'tenant/namespace/name is needed';
  if (topic !== undefined) rule = `this is segment ${segmentId} of the topic ${topic}. Name the topic`;
  else if (text.startsWith('non-persistent://')) rule = 'only persistent topics are replicated';
  else if (/^[^/]+\/[^/]+\/?$/.test(name)) rule += `. For a whole namespace, write '${name.replace(/\/$/, '')}/*'`;
  throw new UsageError(`isthmus ${command}: topic ${show(text)}: ${rule}`, command);
}

export function plainName(topic: string): string {
  return topic.replace(/^(topic|persistent):\/\//, '');
}
