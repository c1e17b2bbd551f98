/** A call of the store can end after later calls. Its result must then change nothing. */
import { describe, expect, it, vi } from 'vitest';
import { hang } from './operator-stage.js';
import { newStage } from './stage.js';

describe('a late call of the store', () => {
  it.each([
    ['a pair without a loop', false],
    ['the loop that an outage has opened', true],
  ])('a late save of %s does not overwrite the starting point of a later join', async (_, hasOutage) => {
    const { east, west, pass, settle } = newStage(['east', 'west']);
    east.create('orders');
    const replication = east.start({ maxReplicaLagMs: 1_000 });
    await pass(20_000);
    const late = Promise.withResolvers<void>();
    east.store.before = (call) => call === 'transaction' && late.promise;
    const transactions = east.store.calls.get('transaction') ?? 0;
    west.isDown = hasOutage;
    east.produce('orders', 'copied');
    await pass(3_000);
    west.isDown = false;
    await pass(10_000);
    expect(east.store.calls.get('transaction')).toBeGreaterThan(transactions);
    east.store.before = undefined;

    await settle(replication.removePeer('west'));
    east.produce('orders', 'excluded');
    await settle(replication.addPeer('west', east.peer('west', { startAt: 'latest' })));
    await pass(5_000);
    late.resolve();
    await pass(100);
    east.start();
    east.produce('orders', 'new');
    await pass(5_000);

    expect(west.store.data('orders')).toEqual(['copied', 'new']);
  });

  it('a late read of the facts does not replace a topic with its deleted generation', async () => {
    const { east, pass, settle } = newStage(['east', 'west']);
    const replication = east.start();
    await pass(5_000);
    const late = Promise.withResolvers<void>();
    east.create('orders');
    const firstFacts = east.store.factsOf('orders');
    const reads = east.store.topic('orders');
    const facts = vi.fn(reads.facts).mockReturnValueOnce(late.promise.then(() => firstFacts));
    vi.spyOn(east.store, 'topic').mockReturnValueOnce({ ...reads, facts });
    await pass(300);
    expect(facts).toHaveBeenCalledOnce();

    east.delete('orders');
    east.create('orders');
    await settle(replication.untilCopied(east.produce('orders', 'new')));
    await pass(10_000);
    // No further read may correct a wrong generation.
    east.store.before = hang;
    late.resolve();
    await pass(0);

    expect(replication.topicStatus('orders')).toMatchObject({ generation: 1, peers: [{ state: 'caughtUp' }] });
  });
});
