/** Runs the scripts of all traits on a broker, or on the model. */
import { adminUrlOf } from '../actors/product.js';
import { Broker } from '../broker/broker.js';
import { serviceUrlOf } from '../broker/connection.js';
import { Loop, Process } from '../machine/loop.js';
import { Network } from '../machine/network.js';
import { withSimulatedNode } from '../machine/replace-node.js';
import { CLIENT_TRAITS } from './clients.js';
import { type Addresses, Lab } from './lab.js';
import { LAYOUT_TRAITS } from './layouts.js';
import { LEDGER_TRAITS } from './ledgers.js';

export const TRAITS = { ...LEDGER_TRAITS, ...CLIENT_TRAITS, ...LAYOUT_TRAITS };

/** The file with the observations of a real broker, by trait. */
export const OBSERVED = new URL('./observed.json', import.meta.url);

export async function observe(trait: string, addresses: Addresses): Promise<readonly string[]> {
  const lab = new Lab(addresses, `public/trait-${Object.keys(TRAITS).indexOf(trait)}`);
  await TRAITS[trait]?.(lab).catch((error) => lab.see('failed', String(error)));
  await lab.client.close();
  return lab.observations;
}

export async function observeModel(trait: string): Promise<readonly string[] | undefined> {
  const loop = new Loop(1);
  const network = new Network(loop, 1);
  network.add(new Broker(loop, 'a', { entriesPerLedger: 50_000, checkMs: 5_000, workMs: 2, hasSuperUser: true }));
  let observations: readonly string[] | undefined;
  new Process(loop, 'lab').after(0, async () => {
    observations = await observe(trait, { serviceUrl: serviceUrlOf('a'), adminUrl: adminUrlOf('a') });
  });
  await withSimulatedNode(network, () => loop.run(3_600_000, () => observations !== undefined));
  return observations;
}
