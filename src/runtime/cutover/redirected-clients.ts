/**
 * For a caller that expects its clients to be redirected, as version 0.3.0 did. They are restarted instead, and the operator shows
 * by stopping the consumers that this is understood. Without a consumer, a script would succeed and leave its producers at the fence.
 */
import { IsthmusError } from '../../modules/errors.js';
import type { StoppedGroup } from './client-treatment.js';
import { listed, type MemberRun, onAll } from './members.js';
import { RestartedClients } from './restarted-clients.js';

export class RedirectedClients extends RestartedClients {
  /** Refuses a move whose clients could never be redirected. */
  override async plan({ clients }: MemberRun): Promise<void> {
    await clients?.plan();
  }

  override async takeOff(group: StoppedGroup): Promise<void> {
    const subscriptions = await onAll(group.pending, ({ run }) => run.subscriptions());
    const hasConsumers = subscriptions.flat().some(({ consumers }) => consumers > 0);
    const looks = await onAll(group.pending, async ({ clients }) => (await clients?.connectedTo('source')) ?? []);
    if (hasConsumers || looks.flat().length === 0) return super.takeOff(group);
    throw new IsthmusError(
      'invalidOperation',
      `no client is redirected, so these would stay on the source: ${listed(looks.flat())}. Repeat the cut-over without --redirect, and then restart them`,
    );
  }
}
