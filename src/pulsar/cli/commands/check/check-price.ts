/** The price of syncing and the audit, as `check` shows it. */

import { messageOf } from '../../../../modules/errors.js';
import type { PulsarConnection } from '../../../adapter/cluster/index.js';
import { priceOfClassic } from '../../../classic/index.js';
import type { Config } from '../../config/index.js';
import { sizeText } from '../../status/index.js';

/** The price is no finding, so a cluster that fails here does not change the result of the check. */
export async function priceOf(
  topics: readonly string[],
  config: Config,
  clusters: ReadonlyMap<string, PulsarConnection>,
) {
  try {
    const price = await priceOfClassic(topics, config, clusters);
    if (price === undefined) return undefined;
    const { beside, replicationBytes, syncingBytes, auditBytes } = price;
    const parts = Object.entries({ syncing: syncingBytes, 'the audit': auditBytes }).flatMap(([name, bytes]) =>
      bytes > 0 ? `${name} about ${sizeText(bytes)}` : [],
    );
    const traffic =
      replicationBytes > 0 ? `Pulsar replicates ${sizeText(replicationBytes)}` : 'the brokers report no traffic now';
    return {
      price,
      text: `on the link for each day, if isthmus runs beside ${beside}: ${parts.join(', ')}; ${traffic}`,
    };
  } catch (error) {
    return { text: `the bytes on the link cannot be estimated: ${messageOf(error)}` };
  }
}
