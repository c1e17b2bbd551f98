/** The command line: parsing, help, and the commands that the program suggests. */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseCall } from '../../../src/pulsar/cli/arguments.js';
import { COMMANDS, formOf, isCommand, OPTIONS, optionsOf } from '../../../src/pulsar/cli/commands-and-options.js';
import { suggester } from '../../../src/pulsar/cli/suggest.js';
import { harmless } from '../../../src/pulsar/cli/terminal.js';
import { called, throughShell } from './calls.js';

const NAMES = Object.keys(COMMANDS).filter(isCommand);
const parsed = (line: string, variables = {}) => parseCall(line.split(' '), variables);

describe('a wrong call', () => {
  it.each<[string, string]>([
    ['', `a command is missing: use ${NAMES.join(', ')}`],
    ['replicate', `there is no command replicate: use ${NAMES.join(', ')}`],
    ['constructor', `there is no command constructor: use ${NAMES.join(', ')}`],
    ['stauts', 'there is no command stauts. Did you mean status?'],
    ['Pause x', 'there is no command Pause. Did you mean pause?'],
    ['res x', 'there is no command res. Did you mean resync or resume or reset?'],
    ['help swich', 'there is no command swich. Did you mean switch?'],
    ['version', 'there is no command version. Did you mean --version?'],
    ['--confg a.yaml check', 'there is no option --confg. Did you mean --config?'],
    ['run --repair', 'isthmus run has no option --repair'],
    ['switch x y --dryrun', 'isthmus switch has no option --dryrun. Did you mean --dry-run?'],
    ['run --log xml', 'isthmus run: --log xml: text or json is needed'],
    ['run orders', 'isthmus run: unexpected argument orders'],
    ['status orders payments', 'isthmus status: unexpected argument payments'],
    ['skip', 'TOPIC or --all is missing: isthmus skip TOPIC [SEGMENT]'],
    ['pause a/b/c --all', 'isthmus pause: name either the topic a/b/c or --all'],
    ['merge orders 1', 'SEGMENT is missing: isthmus merge TOPIC SEGMENT SEGMENT'],
    ['pause orders all', 'isthmus pause: segment all: the number of a segment is needed'],
    ['reset orders --from noon', 'isthmus reset: --from noon: earliest or latest is needed'],
    ['check --config', 'isthmus check: --config needs a value: --config FILE'],
    ['pause x --to --json', 'isthmus pause: --to needs a value: --to NAME'],
    ['pause x --to=', 'isthmus pause: --to needs a value: --to NAME'],
    ['pause --all=false', 'isthmus pause: --all takes no value'],
    ['pause x --from a --cluster b', 'isthmus pause: --from and --cluster both name the source: give only one'],
    ['pause 5% --encoded', 'isthmus pause: 5% is not percent-encoded: write %25 for a percent sign'],
    ['pause ', 'isthmus pause: topic "": tenant/namespace/name is needed'],
    ['switch x ', 'isthmus switch: the name of the subscription is empty'],
    [
      'pause shop/eu',
      `isthmus pause: topic "shop/eu": tenant/namespace/name is needed. For a whole namespace, write 'shop/eu/*'`,
    ],
    [
      'pause non-persistent://a/b/c',
      'isthmus pause: topic "non-persistent://a/b/c": only persistent topics are replicated',
    ],
    [
      'pause segment://a/b/c/0000-7fff-3',
      'isthmus pause: topic "segment://a/b/c/0000-7fff-3": this is segment 3 of the topic a/b/c. Name the topic',
    ],
  ])('isthmus %s ends with exit code 2 and says: %s', async (line, message) => {
    const { code, out, errors } = await called(line === '' ? [] : line.split(' '));
    expect({ code, out, message: errors.split('\n')[0] }).toEqual({ code: 2, out: '', message });
    expect(errors).toMatch(/\nFor (all commands: isthmus help|its options: isthmus help \w+)$/);
  });
});

describe('the help', () => {
  it('help, --help and -h list every command in lines that fit a terminal', async () => {
    const { code, out } = await called(['help']);
    expect(code).toBe(0);
    for (const command of NAMES) expect(out).toMatch(new RegExp(`^  ${command} `, 'm'));
    expect(out.split('\n').filter((line) => line.length > 110)).toEqual([]);
    for (const flag of ['--help', '-h']) expect((await called([flag])).out).toBe(out);
  });

  it.each([
    ['failover', 'switch'],
    ['failback', 'switch'],
    ['migration', 'cutover'],
    ['repair', 'verify'],
  ])('a heading with the word %s leads to the command %s', async (word, command) => {
    expect((await called(['help'])).out).toMatch(new RegExp(`${word}.*:\\n  ${command} `, 'i'));
  });

  it.each([
    ['failover', { command: 'switch', lost: 'ACTIVE' }],
    ['help fail-over', { command: 'switch', lost: 'ACTIVE' }],
    ['failback', { command: 'switch', from: 'ACTIVE' }],
    ['migrate orders --into west', { command: 'cutover' }],
    ['repair --all', { command: 'verify', repair: true }],
  ])('isthmus %s is refused with the command that does this job', async (line, call) => {
    const { code, errors } = await called(line.split(' '));
    expect(code).toBe(2);
    expect(parsed(/: isthmus (.*)/.exec(errors)?.[1] ?? '')).toMatchObject(call);
  });

  it.each(NAMES)('help %s explains the command and exactly its options, and its examples are valid', async (name) => {
    const { out } = await called(['help', name]);
    expect(out).toContain(`usage: ${formOf(name)} [OPTIONS]`);
    expect(out.match(/(?<=^ {2}(-\w, )?--)[\w-]+/gm)).toEqual([...optionsOf(name).keys()]);
    expect((await called([name, 'a', 'b', 'c', 'd', '--wrong', '--help'])).out).toBe(out);
    const examples = throughShell(...(out.match(/^ {2}isthmus .*/gm) ?? []));
    expect(examples.map((args) => parseCall(args).command)).toEqual(COMMANDS[name].examples?.map(() => name) ?? []);
  });

  it('--version prints the version of the package, and both also come as JSON', async () => {
    const { version } = JSON.parse(readFileSync('package.json', 'utf8'));
    expect((await called(['--version'])).out).toBe(version);
    expect(JSON.parse((await called(['-v', '--json'])).out)).toEqual({ version });
    expect(JSON.parse((await called(['help', 'pause', '--json'])).out)).toMatchObject({
      commands: [{ name: 'pause', arguments: ['TOPIC', '[SEGMENT]'], options: { to: OPTIONS.to } }],
    });
  });
});

it('the configuration file comes from --config or -c, else from ISTHMUS_CONFIG, else it is isthmus.yaml', () => {
  const variables = { ISTHMUS_CONFIG: 'other.yaml' };
  const calls = [
    parsed('check -c my.yaml', variables),
    parsed('check --config isthmus.yaml', variables),
    parsed('check', variables),
    parsed('check', { ISTHMUS_CONFIG: '' }),
  ];
  expect(calls.map(({ config, suggest }) => [config, suggest(['run'])])).toEqual([
    ['my.yaml', 'isthmus run --config my.yaml'],
    ['isthmus.yaml', 'isthmus run --config isthmus.yaml'],
    ['other.yaml', 'isthmus run --config other.yaml'],
    ['isthmus.yaml', 'isthmus run'],
  ]);
  expect(throughShell(parsed('run').suggest(['status']))).toEqual([['status', '--config', resolve('isthmus.yaml')]]);
});

it.each(['orders', 'public/default/orders', 'topic://public/default/orders', 'persistent://public/default/orders'])(
  'the topic public/default/orders can be written as %s',
  (text) => {
    const names = [parsed(`pause ${text}`).topic, parsed(`run --trace ${text}`).trace];
    expect(names).toEqual(['public/default/orders', 'public/default/orders']);
  },
);

it('--from and --cluster both name the source, except that reset --from says where to start', () => {
  for (const line of ['pause x --from a', 'switch x y --cluster a']) expect(parsed(line).cluster).toBe('a');
  expect(parsed('reset x --from latest')).toMatchObject({ cluster: undefined, start: 'latest' });
});

it('a suggested command gives the program the same names through sh, whatever characters they have', async () => {
  const unit = fc.constantFrom(...`ab-=*%'"\\$\`(){}[]!?&|;<>#~ \t\r\n\x1b\u202eé😀`, '--', '$(id)');
  const name = fc.string({ unit, minLength: 1, maxLength: 8 });
  const cases = await fc.sample(fc.tuple(name, name, name, name, name), { numRuns: 200 });
  const lines = cases.map(([tenant, topic, subscription, to, file]) =>
    suggester(file)(['switch', `${tenant}/n/${topic}`, subscription, '--to', to, '--force']),
  );
  const calls = throughShell(...lines).map((args) => parseCall(args));
  expect(calls).toMatchObject(
    cases.map(([tenant, topic, subscription, to, config]) => {
      const star = `${tenant}${topic}${subscription}`.includes('*') ? { encoded: true } : {};
      return { topic: `${tenant}/n/${topic}`, subscription, to, config, force: true, ...star };
    }),
  );
});

it('the program prints no character that a terminal would obey, and JSON keeps its value', () => {
  const lines: string[] = [];
  const print = harmless({ log: (text: string) => lines.push(text), error: expect.unreachable });
  const name = 'a\x1b[2J\r\x9b\u202eb';
  print.log(`${name}\nnext`);
  print.log(JSON.stringify(name));
  expect(lines[0]).toBe('a\\u001b[2J\\u000d\\u009b\\u202eb\nnext');
  expect(JSON.parse(lines[1] ?? '')).toBe(name);
});
