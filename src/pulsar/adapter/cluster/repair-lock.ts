/**
 * Lets only one repair of a direction run. A broker admits one producer of a name, so the lock is a producer that sends nothing. It is
 * on the state topic of the destination, because the segments of the repaired topic can be replaced at any time.
 */
import { RETRY, retry, systemClock } from '../../../platform/index.js';
import type { RepairPorts } from '../../../supervisor/ports/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { type Closed, type OpenProducerResult, reasonOf } from '../protocol/index.js';
import { openFailure } from '../remote/index.js';
import type { StoreName } from '../state/index.js';

export function withRepairLock(
  ports: RepairPorts,
  { client, stateTopic: topic }: Pick<PulsarConnection, 'client' | 'stateTopic'>,
  store: StoreName,
): RepairPorts {
  const name = `isthmus.repair.${store.topic}.${store.remote}`;
  let lost: Closed | undefined;
  const ignore = () => undefined;
  const onClosed = (closed: Closed) => {
    lost = closed;
  };
  const open = () => client.openProducer({ topic, name }, { onReceipt: ignore, onSendError: ignore, onClosed });
  const isFailure = (opened: OpenProducerResult) =>
    opened.type !== 'opened' && ['fenced', 'unavailable'].includes(openFailure(opened).type);
  return {
    ...ports,
    async append(segment, send) {
      if (lost === undefined) return ports.append(segment, send);
      // Another repair can have sent the message since the comparison.
      return { type: 'fenced', reason: `the lock of the repair was lost: ${reasonOf(lost)}. Repeat the command` };
    },
    async exclusively(work, signal) {
      const opened = await retry(open, RETRY.command, { clock: systemClock, signal, isFailure });
      if (opened.type === 'opened') return work().finally(() => opened.producer.close());
      const { type, reason } = openFailure(opened);
      if (type === 'fenced')
        throw new Error('another repair of this direction runs. Repeat the command when it has ended');
      throw new Error(`the lock of the repair cannot be taken: ${reason}`);
    },
  };
}
