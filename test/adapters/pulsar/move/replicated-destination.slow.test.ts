/** Moves into a topic that has a standby, on the simulated Pulsar. */
import { expect, it } from 'vitest';
import { delivered } from '../../../classic/gaps.js';
import { onStage, pass, TOPIC } from '../../../classic/stage.js';

it("Pulsar's replicator passes the barrier of a move, and sends each later message once", () =>
  onStage({}, async (stage) => {
    stage.broker('a').disk.namespaces.set('geo/old', {});
    stage.broker('a').createClassic('geo/old/orders', 0);
    stage.broker('a').topic('persistent://geo/old/orders')?.append(stage.entry());
    stage.program('mover', { moves: { 'geo/old/orders': { from: 'a', to: 'a', as: TOPIC } } });
    await pass(20_000);
    expect(stage.topic('a').ledgers.entries.map(({ isMarker }) => isMarker)).toEqual([true, false]);
    await stage.write('a', 2);
    expect(stage.topic('a').subscriptions.get('pulsar.repl.b')?.backlog).toBe(0);
    expect(delivered(stage, 'b')).toEqual(['message 1', 'message 2']);
  }));
