/** `isthmus end` of a scalable topic or a move whose audit has an open finding, on the simulated Pulsar. */
import { expect, it } from 'vitest';
import { runCommand } from '../../../../sweep/command.js';
import type { Topic } from '../../../../world/broker/topic.js';
import { NAMESPACE, onStage, pass, type Stage } from '../../../classic/stage.js';

const TOPIC = `${NAMESPACE}/payments`;
const DEFAULTS = { audit: true, auditIntervalSeconds: 10 };
const FILES = {
  'scalable topic': { defaults: DEFAULTS, topics: { [TOPIC]: { directions: 'a -> b' } } },
  move: { defaults: DEFAULTS, moves: { [TOPIC]: { from: 'a', to: 'b' } } },
};
type Kind = keyof typeof FILES;
const KINDS = Object.keys(FILES) as Kind[];

const topicOn = (stage: Stage, name: string) =>
  (stage.broker(name).controller.segmentsOf(TOPIC)[0] ?? stage.broker(name).topic(`persistent://${TOPIC}`)) as Topic;
const isKept = (stage: Stage) => topicOn(stage, 'a').durable.some(({ name }) => name.startsWith('isthmus.'));

async function audited(stage: Stage, kind: Kind) {
  if (kind === 'move') stage.broker('a').createClassic(TOPIC, 0);
  else for (const name of ['a', 'b']) stage.broker(name).controller.create(TOPIC, 1);
  const program = stage.program('one', FILES[kind]);
  await pass(60_000);
  topicOn(stage, 'a').append(stage.entry());
  await pass(30_000);
  return program;
}

/** The destination stores a copy twice. */
async function withFinding(stage: Stage, kind: Kind) {
  const program = await audited(stage, kind);
  const copies = topicOn(stage, 'b');
  for (const copy of copies.ledgers.entries.slice(-1)) copies.append(copy);
  await pass(30_000);
  expect(program.status().problems).toMatchObject([{ code: 'copiesDiffer' }]);
  return program;
}

async function end(stage: Stage, flags = '', answer?: boolean) {
  const command = { line: `end ${TOPIC}${flags}`, ...(answer !== undefined && { answer }) };
  const { exit, lines } = await runCommand(stage, command);
  return [exit, lines.join('\n'), isKept(stage)];
}

const onClusters = (script: (stage: Stage) => Promise<void>) => onStage({ senders: [] }, script);

it.each(KINDS)('end of a %s drops a finding only after a confirmation', (kind) =>
  onClusters(async (stage) => {
    await (await withFinding(stage, kind)).stop();
    expect(await end(stage, ' --dry-run')).toEqual([0, expect.stringContaining('needs a confirmation'), true]);
    expect(await end(stage)).toEqual([1, expect.stringMatching(/open finding.*--yes/s), true]);
    expect(await end(stage, '', false)).toEqual([1, expect.stringContaining('open finding'), true]);
    expect(await end(stage, ' --yes')).toEqual([0, expect.stringContaining('open finding'), false]);
  }),
);

it.each(KINDS)('end of a %s asks nothing after the repair that it has printed', (kind) =>
  onClusters(async (stage) => {
    await (await withFinding(stage, kind)).stop();
    const [, line = ''] = /repair it first: isthmus (.*)/.exec(String((await end(stage))[1])) ?? [];
    await runCommand(stage, { line: line.replace(/ --config \S+/, '') });
    // A move that was never cut over needs a confirmation of its own.
    const flags = kind === 'move' ? ' --yes' : '';
    expect(await end(stage, flags)).toEqual([0, expect.not.stringContaining('finding'), false]);
  }),
);

it('end asks nothing if the source has only deleted messages before their comparison', () =>
  onStage({ senders: [], retaining: [], settings: { entriesPerLedger: 2 } }, async (stage) => {
    const program = await audited(stage, 'scalable topic');
    for (let i = 0; i < 5; i++) topicOn(stage, 'a').append(stage.entry());
    await pass(2_000);
    topicOn(stage, 'a').trim();
    await pass(30_000);
    expect(program.status().problems).toContainEqual(expect.objectContaining({ code: 'messagesNotVerified' }));
    await program.stop();
    expect(await end(stage)).toEqual([0, expect.not.stringContaining('finding'), false]);
  }));

it('end asks nothing after a healthy cut-over', () =>
  onClusters(async (stage) => {
    const program = await audited(stage, 'move');
    const { exit, lines } = await runCommand(stage, { line: `cutover ${TOPIC} --yes`, config: FILES.move });
    expect(exit, lines.join('\n')).toBe(0);
    topicOn(stage, 'b').append(stage.entry());
    await pass(60_000);
    await program.stop();
    expect(await end(stage)).toEqual([0, expect.not.stringContaining('finding'), false]);
  }));

it('end only warns of a finding after a cut-over', () =>
  onClusters(async (stage) => {
    const program = await audited(stage, 'move');
    const copies = topicOn(stage, 'b').ledgers.entries.slice(-1);
    await runCommand(stage, { line: `cutover ${TOPIC} --yes`, config: FILES.move });
    for (const copy of copies) topicOn(stage, 'b').append(copy);
    await pass(30_000);
    await program.stop();
    expect(await end(stage)).toEqual([0, expect.stringContaining('warning: the audit has an open finding'), false]);
  }));

it('end names the finding of a lost source, and asks nothing, because no repair is possible', () =>
  onClusters(async (stage) => {
    await (await withFinding(stage, 'scalable topic')).stop();
    stage.broker('a').end('killed');
    const { exit, lines } = await runCommand(stage, { line: `end ${TOPIC} --lost a` });
    expect([exit, lines.join()]).toEqual([0, expect.stringMatching(/warning: the audit has an open finding.*removed/)]);
  }));
