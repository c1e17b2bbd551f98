/** A time to live on a standby, while no setting names the active cluster. */
import { expect, it } from 'vitest';
import { onStage, wait } from './standby-stage.js';

it('an expiry after a look at a standby stops no cluster, and the consumers still show the active one', () =>
  onStage({}, async ({ east, west, run }) => {
    west.subscribe();
    east.publish('m', 4);
    await wait(2);
    await west.look();
    east.connect();
    east.consume('m3');
    const supervisor = run();
    await wait(30);
    west.setPolicies({ messageTTL: 10 });
    await wait(60);
    expect(west.open).toEqual([]);
    const lines = supervisor.status().topics.flatMap(({ subscriptions }) => subscriptions);
    expect(lines).toMatchObject([{ from: 'east', to: 'west', state: 'waiting' }]);
  }));
