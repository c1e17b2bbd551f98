/** Moves into a topic that has a standby, on the simulated Pulsar. */

import { expect, it } from 'vitest';
import { parseEntry } from '../../../../src/modules/entry/index.js';
import { readEntry, SOURCE_POSITION, writeEntry } from '../../../world/broker/entries.js';
import { delivered } from '../../classic/gaps.js';
import { pass } from '../../classic/stage.js';
import { DESTINATION, onMove, SOURCE } from './three-clusters.js';

const has = (text: string) => expect.stringContaining(text);
const CUTOVER = `cutover ${SOURCE}`;
/** A scalable topic shows only the size of its backlog, which includes the barrier. */
const MOVED = { classic: '100', scalable: 'about 101' };
const KINDS = ['classic', 'scalable'] as const;

it("Pulsar's replicator passes the barrier of a move, and sends each later message once", () =>
  onMove({}, async (move) => {
    move.stage.replicate('east', 'west');
    move.write('old', 1);
    await move.start();
    expect(move.topic('east').ledgers.entries.map(({ isMarker }) => isMarker)).toEqual([true, false]);
    move.write('east', 2);
    await pass();
    expect(move.topic('east').subscriptions.get('pulsar.repl.west')?.backlog).toBe(0);
    expect(delivered(move.stage, 'west')).toEqual(['message 1', 'message 2']);
  }));

it("no moved copy has Pulsar's source position, whether it is verbatim, re-batched, or was a copy before", () =>
  onMove({ to: 'scalable' }, async (move) => {
    const outer = { producerName: 'app', sequenceId: 5, publishedAtMs: Date.now() };
    const others = [...'bcdefgh'].map((key) => ({ key, payload: key }));
    move.write('old', 1);
    move.topic('old').append(move.stage.entry({ properties: { [SOURCE_POSITION]: '999:1' } }));
    move.topic('old').append(readEntry(writeEntry(outer, [{ key: 'a', payload: 'a' }, ...others], false)));
    await move.start();
    const copies = move.topic('east').ledgers.entries.filter(({ isMarker }) => !isMarker);
    expect(copies.length).toBeGreaterThan(3);
    for (const { bytes } of copies)
      expect(parseEntry(bytes).metadata.properties.map(([name]) => name)).toEqual(['__MSG_PROP_REPL_MOVED_POSITION']);
    expect(await move.call(`verify ${SOURCE}`)).toEqual([0, has('10 messages')]);
  }));

it('a move into a topic with shadows is refused before its first write', () =>
  onMove({}, async (move) => {
    move.stage.broker('east').createClassic(DESTINATION, 0);
    move.topic('east').subscribe('pulsar.repl-shadow', 'earliest');
    move.write('old', 1);
    await move.start();
    expect(await move.call('check')).toEqual([1, has('the destination has shadow topics')]);
    expect(move.topic('east').ledgers.entries).toEqual([]);
  }));

it.each(KINDS)('the cut-over into a %s topic with a standby stops until that is accepted', (to) =>
  onMove({ to }, async (move) => {
    move.protect();
    move.write('old', 3);
    move.settings.accept = ['replicators'];
    expect((await move.call('check'))[1]).toContain('the protection of the moved messages by west');
    await move.start();
    for (const option of ['--dry-run', '--force'])
      expect(await move.call(`${CUTOVER} ${option}`)).toEqual([1, has('standby')]);
    move.settings.accept = ['standby'];
    expect(await move.call(CUTOVER)).toEqual([0, has('start producers and consumers')]);
  }),
);

const withLaterStandby = (to: (typeof KINDS)[number], messages: number, script: Parameters<typeof onMove>[1]) =>
  onMove({ to }, async (move) => {
    move.write('old', messages);
    await move.start();
    expect((await move.call(CUTOVER))[0]).toBe(0);
    move.config = {};
    move.protect();
    await move.start();
    expect((await move.call(`end ${SOURCE}`))[0]).toBe(0);
    move.write('east', 10);
    await pass(150_000);
    await script(move);
  });

it.each(KINDS)('the status of a %s topic counts the moved backlog as missed until it is processed', (to) =>
  withLaterStandby(to, 100, async (move) => {
    const status = () => move.call('status --fail-on warning');
    expect(await status()).toEqual([1, expect.stringMatching(new RegExp(`would miss ${MOVED[to]} messages`))]);
    move.consume('east', (index) => index !== 99);
    await pass(150_000);
    expect(await status()).toEqual([1, expect.stringMatching(/would miss (about )?1 message: west lacks/)]);
    move.disconnect('east');
    move.consume('east');
    await pass(150_000);
    expect(await status()).toEqual([0, has('would miss 0')]);
  }),
);

it.each(KINDS)('the last known loss of a %s topic includes the moved backlog', (to) =>
  withLaterStandby(to, 100, async (move) => {
    move.stage.broker('east').end('killed');
    await pass(120_000);
    expect((await move.call('status'))[1]).toContain(`only east has ${MOVED[to]} messages`);
  }),
);

it('traffic that makes the backlog of the standby longer does not hide a moved message', () =>
  withLaterStandby('classic', 1, async (move) => {
    const traffic = setInterval(() => move.write('east', 1), 1_000);
    await move.start();
    await pass(150_000);
    expect((await move.call('status'))[1]).toContain('1 message: west lacks the backlog of a move');
    clearInterval(traffic);
  }));
