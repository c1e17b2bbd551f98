import { expect, it } from 'vitest';
import { formatSourcePosition } from '../../../src/modules/dedup-keys/index.js';
import { newStage } from './stage.js';

it('a rejected batch that retention deletes is reported and counted as lost, and its segment goes on', async () => {
  const { east, west, pass } = newStage(['east', 'west']);
  west.store.reasonToReject = (batch) => (batch === 'bad' ? 'too old' : undefined);
  east.create('orders');
  east.produce('orders', 'a');
  const { position } = east.produce('orders', 'bad');
  east.produce('orders', 'b');
  east.start();
  await pass(60_000);
  east.store.trim('orders', position);
  await pass(302_000);

  const upTo = formatSourcePosition(position);
  expect(west.store.data('orders')).toEqual(['a', 'b']);
  expect(east.reports).toMatchObject([
    { code: 'blocked', upTo },
    { code: 'trimmed', upTo },
  ]);
  expect(east.peerStatus('west')).toMatchObject({ losses: 1, blocked: [], topics: { caughtUp: 1 } });
});
