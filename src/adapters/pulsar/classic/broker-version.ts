/** Reads the version of a cluster's brokers, at most once in a while for all topics. */
import { systemClock } from '../../../platform/index.js';
import type { PulsarAdmin } from '../admin/index.js';
import { required } from '../topic/index.js';

const KEPT_MS = 60_000;

export class BrokerVersion {
  private known: { readonly atMs: number; readonly version: Promise<string> } | undefined;

  constructor(private readonly admin: PulsarAdmin) {}

  /** Empty if a gateway hides that route, which needs no permission on a broker. */
  read(): Promise<string> {
    const atMs = systemClock.now();
    if (this.known === undefined || atMs - this.known.atMs >= KEPT_MS) this.known = { atMs, version: this.ask() };
    return this.known.version;
  }

  private async ask(): Promise<string> {
    const answer = await this.admin.version();
    if (answer.type === 'notFound' || answer.type === 'unauthorized') return '';
    if (answer.type !== 'ok') this.known = undefined;
    return required(answer, 'the version of the brokers').replaceAll('"', '').trim();
  }
}
