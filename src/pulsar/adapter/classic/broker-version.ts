/** Reads the version of a cluster's brokers, at most once in a while for all topics. */
import { isHidden, type PulsarAdmin, TimedCache } from '../admin/index.js';
import { required } from '../topic/index.js';

const VERSIONS = new TimedCache<string>(60_000);

export class BrokerVersion {
  constructor(private readonly admin: PulsarAdmin) {}

  /** Empty if a gateway hides that route, which needs no permission on a broker. */
  read(): Promise<string> {
    return VERSIONS.get(this.admin, 'version', async () => {
      const answer = await this.admin.version();
      if (isHidden(answer)) return '';
      return required(answer, 'the version of the brokers').replaceAll('"', '').trim();
    });
  }
}
