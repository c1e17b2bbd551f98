/** The remote is restored after a lane's check, and before its first send under a new producer name. No call fails. */
import type { RemoteTopic } from 'isthmus';
import { expect, it } from 'vitest';
import { HIGH, LOW, RestoreStage } from './restore-stage.js';

/** Like a port without connections: a send reaches the remote as it is after `beforeSend`. */
function connectionless(port: RemoteTopic, beforeSend: (() => void)[]): RemoteTopic['open'] {
  return async (...args) => {
    const opened = await port.open(...args);
    if (opened.type !== 'opened') return opened;
    let { producer } = opened;
    const send: typeof producer.send = async (entry) => {
      const act = beforeSend.shift();
      act?.();
      const again = act && (await port.open(...args));
      if (again?.type === 'opened') producer = again.producer;
      producer.send(entry);
    };
    return { ...opened, producer: { send, barrier: () => producer.barrier(), close: () => producer.close() } };
  };
}

it.each([
  ['only its segment has', LOW],
  ['both segments have', HIGH],
])('the lost copies are sent again, and then the send that overtook them, if %s lost some', async (_, key) => {
  const stage = new RestoreStage();
  const beforeSend: (() => void)[] = [];
  stage.start({ open: connectionless(stage.port, beforeSend) });
  await stage.write(LOW, HIGH);
  const restoreRemote = stage.backUp('remote');
  await stage.write(LOW, key);
  const restoreSource = stage.backUp('source');
  await stage.write(LOW);
  restoreSource();
  await stage.settle();
  beforeSend.push(restoreRemote);
  await stage.write(LOW);
  await stage.settle();
  expect([stage.copies, stage.reports, stage.losses]).toEqual([[0, 1, 2, 3, 5, 5], ['source', 'remote'], []]);
});
