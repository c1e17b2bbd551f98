/** A cut-over and its dry run refuse the same things, and do so while the consumers still run. */
import { expect, it } from 'vitest';
import { pass } from '../../classic/stage.js';
import { type Move, onMove, SOURCE } from './three-clusters.js';

const has = (text: string) => expect.stringContaining(text);
const CUTOVER = `cutover ${SOURCE}`;

async function expectEarlyRefusal(move: Move, words: string): Promise<void> {
  expect(await move.call(`${CUTOVER} --dry-run`)).toEqual([1, has(words)]);
  const [code, said] = await move.call(CUTOVER);
  expect([code, said]).toEqual([1, has(words)]);
  expect(said).not.toContain('stop the consumers');
}

it.each([
  ['classic', 'classic'],
  ['classic', 'scalable'],
  ['scalable', 'classic'],
  ['scalable', 'scalable'],
] as const)('from a %s to a %s topic, an early consumer is refused, and the advice loses nothing', (from, to) =>
  onMove({ from, to }, async (move) => {
    move.write('old', 50);
    move.consume('old', (index) => index < 10);
    await move.start();
    move.subscribe('east');
    move.consume('east', (index) => index < 10);
    await expectEarlyRefusal(move, 'consumers use app on the destination');
    move.disconnect('east');
    expect((await move.call(`${CUTOVER} --dry-run`))[0]).toBe(0);

    move.consume('east', (index) => index < 1);
    await pass();
    move.disconnect('east');
    await expectEarlyRefusal(move, 'To lose none, delete that subscription on the destination');
    move.topic('east').unsubscribe('app');
    move.disconnect('old');
    expect((await move.call(CUTOVER))[0]).toBe(0);
    const received = move.consume('east');
    await pass();
    expect(received).toHaveLength(40);
  }),
);

it('a destination that deduplicates a named producer is refused until that is switched off, whatever is accepted', () =>
  onMove({}, async (move) => {
    move.stage.broker('old').disk.namespaces.set('geo/old', { deduplication: true });
    move.stage.setPolicies('east', { deduplication: true });
    move.settings.accept = ['sequenceIds'];
    move.write('old', 3);
    move.consume('old', () => false);
    expect(await move.call('check')).toEqual([1, has('switch deduplication off')]);
    await move.start();
    await expectEarlyRefusal(move, 'switch deduplication off');
    move.stage.setPolicies('east', { deduplication: false });
    move.disconnect('old');
    expect((await move.call(CUTOVER))[0]).toBe(0);
    move.stage.setPolicies('east', { deduplication: true });
    expect((await move.call('check'))[0]).toBe(0);
  }));
