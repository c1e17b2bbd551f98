/** What the commands and the log say between a cut-over and the end of its move, on the simulated Pulsar. */
import { expect, it } from 'vitest';
import { Program } from '../../../../../src/pulsar/cli/commands/run/program.js';
import { runCommand } from '../../../../sweep/command.js';
import { connectTo } from '../../../../world/stories/command-line.js';
import { NAMESPACE, onStage, pass, type Stage, TOPIC } from '../../../classic/stage.js';

const OTHER = `${NAMESPACE}/other`;
const moving = (topic: string, more = {}) => ({ moves: { [topic]: { from: 'a', to: 'b', ...more } } });
const MOVE = moving(TOPIC);
const CLOSE = `isthmus cutover ${TOPIC} --terminate`;
const NOT_CLOSED = '1 move is not closed, and only isthmus run holds the fence. Keep it running until you finish:';

function sceneOn(stage: Stage, file: object) {
  const { config, clusters } = connectTo(['a', 'b'], file);
  const warnings: string[] = [];
  const program = new Program(config, clusters, (text, fields) => fields?.level === 'warning' && warnings.push(text));
  program.start();
  const isthmus = async (line: string, other = file) => {
    const { exit, lines } = await runCommand(stage, { line, config: other });
    expect(exit, lines.join('\n')).toBe(0);
    return lines.map((one) => one.replaceAll(' --config FILE', ''));
  };
  const change = async (other: object) => {
    program.change({ ...connectTo(['a', 'b'], other).config, name: config.name });
    await pass(10_000);
  };
  return { stage, program, isthmus, change, lifted: () => warnings.filter((text) => text.includes('fence')) };
}

function whileMoving(file: object, script: (scene: ReturnType<typeof sceneOn>) => Promise<void>) {
  return onStage({ senders: [] }, async (stage) => {
    stage.broker('b').deleteTopic(`persistent://${TOPIC}`);
    stage.broker('a').createClassic(OTHER, 0);
    await stage.write('a', 4);
    const scene = sceneOn(stage, file);
    await pass(15_000);
    await script(scene);
  });
}

it('each step of a migration ends with the next one, and nothing warns once the source is terminated', () =>
  whileMoving(MOVE, async ({ isthmus, program, lifted }) => {
    const last = async (line: string) => (await isthmus(line)).at(-1);
    expect(await last(`cutover ${TOPIC} --dry-run`)).toBe(`next: isthmus cutover ${TOPIC}`);
    expect((await isthmus('status')).join()).not.toContain('not closed');
    for (const flags of ['', ' --verbose', ' --dry-run'])
      expect(await last(`cutover ${TOPIC}${flags}`)).toBe(`${NOT_CLOSED} ${CLOSE}`);
    expect(JSON.parse((await last(`cutover ${TOPIC} --json`)) ?? '')).toMatchObject({ command: 'cutover' });
    expect((await isthmus('status'))[1]).toBe(`${NOT_CLOSED} ${CLOSE}`);
    expect(await last(`cutover ${TOPIC} --terminate --dry-run`)).toContain('would terminate');
    for (const flags of [' --terminate', ''])
      expect(await last(`cutover ${TOPIC}${flags}`)).toBe(
        `next: remove the move from the configuration (if none is left, write moves: {}), and then run: isthmus end ${TOPIC}`,
      );
    expect((await isthmus('status')).join()).not.toContain('not closed');
    await program.stop();
    expect(lifted()).toEqual([]);
    expect((await isthmus(`end ${TOPIC}`, {})).join()).not.toContain('warning');
  }));

it('the cut-over of a pattern names the next step after its summary, and an undo names none', () =>
  whileMoving(moving(`${NAMESPACE}/*`), async ({ isthmus, program, lifted }) => {
    expect((await isthmus(`cutover ${NAMESPACE}/*`)).slice(-2)).toEqual([
      '2 topics: 2 done',
      expect.stringMatching(/^2 moves are not closed.*: isthmus cutover 'geo\/shop\/\*' --terminate$/),
    ]);
    expect((await isthmus(`cutover ${NAMESPACE}/* --undo`)).at(-1)).toBe('2 topics: 2 done');
    await program.stop();
    expect(lifted()).toEqual([]);
  }));

it.each(['the process stops', 'the move leaves the configuration'])(
  'if %s before the source is terminated, the log warns that the fence is lifted, and so does end',
  (how) =>
    whileMoving(MOVE, async ({ stage, isthmus, program, change, lifted }) => {
      await isthmus(`cutover ${TOPIC}`);
      expect([stage.topic('a').producers.isLocked, lifted()]).toEqual([true, []]);
      await (how === 'the process stops' ? program.stop().then(() => pass()) : change({ moves: {} }));
      expect(stage.topic('a').producers.isLocked).toBe(false);
      expect(lifted()).toEqual([expect.stringMatching(new RegExp(`the stop has lifted the fence.*: ${CLOSE}$`))]);
      expect((await isthmus(`end ${TOPIC}`, {})).join()).toContain('warning: the source is not terminated');
    }),
);

it('a move that cannot be opened again keeps its fence without a warning, and its stop warns', () =>
  whileMoving(MOVE, async ({ stage, isthmus, program, change, lifted }) => {
    await isthmus(`cutover ${TOPIC}`);
    await change(moving(TOPIC, { partitions: 3 }));
    expect(program.status().problems?.map(({ code }) => code)).toEqual(['moveRefused']);
    expect([stage.topic('a').producers.isLocked, lifted()]).toEqual([true, []]);
    await program.stop();
    expect(lifted()).toHaveLength(1);
  }));

it.each([
  ['another job', { ...MOVE, topics: { [`${NAMESPACE}/events`]: {} } }],
  ['a move that is still copied', moving(`${NAMESPACE}/*`)],
])('check names a move that is not closed, also beside %s', (_, file) =>
  whileMoving(file, async ({ stage, isthmus }) => {
    if ('topics' in file) for (const name of ['a', 'b']) stage.broker(name).controller.create(`${NAMESPACE}/events`, 1);
    await isthmus(`cutover ${TOPIC}`);
    expect((await isthmus('check')).at(-1)).toBe(`${NOT_CLOSED} ${CLOSE}`);
  }),
);

it('end names a source that was never cut over, and asks before it removes anything', () =>
  whileMoving(moving(`${NAMESPACE}/*`), async ({ stage, isthmus, change }) => {
    await isthmus(`cutover ${TOPIC} --terminate`);
    await change({ moves: {} });
    const line = `end ${NAMESPACE}/*`;
    const warning = expect.stringMatching(new RegExp(`^${OTHER}.*was never cut over`));
    const declined = await runCommand(stage, { line, answer: false });
    expect(declined.lines).toEqual(expect.arrayContaining([warning, 'nothing was changed']));
    const scripted = await runCommand(stage, { line });
    expect([scripted.exit, scripted.lines.at(-1)]).toEqual([1, expect.stringMatching(/^nothing was changed.*--yes$/)]);
    const lines = await isthmus(`${line} --yes`, {});
    expect(lines.filter((one) => one.startsWith(OTHER))).toEqual([warning, expect.stringContaining('removed')]);
    expect(lines.at(-1)).toBe('2 topics: 2 done; 0 entries not replicated; 1 source not terminated');
  }));
