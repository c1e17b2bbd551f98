/** Runs the scripts of all traits on a broker, or on the model. */
import { ADDRESSES, onModel } from '../on-model.js';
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

export function observeModel(trait: string): Promise<readonly string[]> {
  return onModel(() => observe(trait, ADDRESSES));
}
