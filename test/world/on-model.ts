/** Runs one function of a test against the model of a broker, in a simulated process and on the virtual clock. */
import { adminUrlOf } from './actors/product.js';
import { Broker, type BrokerSettings } from './broker/broker.js';
import { serviceUrlOf } from './broker/connection.js';
import { Loop, Process } from './machine/loop.js';
import { Network } from './machine/network.js';
import { withSimulatedNode } from './machine/replace-node.js';

export const ADDRESSES = { serviceUrl: serviceUrlOf('a'), adminUrl: adminUrlOf('a') };

const LIMIT_MS = 3_600_000;

/** `script` reaches the broker at `ADDRESSES`, and may also act on it directly. It must not wait for the real disk or network. */
export async function onModel<T>(
  script: (broker: Broker) => Promise<T>,
  settings: Partial<BrokerSettings> = {},
): Promise<T> {
  const loop = new Loop(1);
  const network = new Network(loop, 1);
  const broker = new Broker(loop, 'a', {
    entriesPerLedger: 50_000,
    checkMs: 5_000,
    workMs: 2,
    hasSuperUser: true,
    ...settings,
  });
  network.add(broker);
  let ended: Promise<T> | undefined;
  new Process(loop, 'test').after(0, () => {
    const running = script(broker);
    const end = () => {
      ended = running;
    };
    running.then(end, end);
  });
  await withSimulatedNode(network, () => loop.run(LIMIT_MS, () => ended !== undefined));
  return ended ?? Promise.reject(new Error('the script has not ended within an hour of virtual time'));
}
