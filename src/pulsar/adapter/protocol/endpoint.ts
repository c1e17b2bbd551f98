import { onNextTurn } from '../../../platform/index.js';
import type { BaseCommand } from './commands.js';
import type { Connection, Receiver } from './connection.js';
import type { Closed, ConnectionEnd, Refusal } from './types.js';

/**
 * The life cycle of a producer, consumer or watch on one connection. Its events are buffered until the call that opens it has
 * resolved, and dropped after `close`.
 */
export abstract class Endpoint<Events extends { onClosed(closed: Closed): void }> implements Receiver {
  readonly id: bigint;
  protected state: 'opening' | 'open' | 'closed' = 'opening';
  protected delivery: 'buffered' | 'direct' | 'dropped' = 'buffered';
  private readonly buffered: (() => void)[] = [];
  private confirmedBeforeEndMs: number | undefined;

  constructor(
    protected readonly connection: Connection,
    protected readonly events: Events,
  ) {
    this.id = connection.newId();
    connection.attach(this.id, this);
  }

  get confirmedAtMs(): number {
    return this.confirmedBeforeEndMs ?? this.connection.confirmedAtMs;
  }

  abstract receive(command: BaseCommand): void;

  protected abstract closeOnBroker(): Promise<void>;

  async close(): Promise<void> {
    this.delivery = 'dropped';
    if (this.state === 'closed') return;
    this.release();
    await this.closeOnBroker();
  }

  disconnected(end: ConnectionEnd): void {
    this.closed({ type: 'disconnected', ...end });
  }

  protected opened(): void {
    this.state = 'open';
    onNextTurn(() => {
      if (this.delivery === 'buffered') this.delivery = 'direct';
      for (const event of this.buffered.splice(0)) this.emit(event);
    });
  }

  protected notOpened(refusal: Refusal): Refusal {
    this.release();
    // After a timeout, the broker may still open the endpoint. Close it, so that its name or subscription does not stay in use.
    if (refusal.type === 'unreachable') void this.closeOnBroker();
    return refusal;
  }

  protected emit(event: () => void): void {
    if (this.delivery === 'direct') event();
    else if (this.delivery === 'buffered') this.buffered.push(event);
  }

  protected closed(closed: Closed): void {
    this.release();
    this.emit(() => this.events.onClosed(closed));
  }

  protected release(): void {
    this.confirmedBeforeEndMs = this.confirmedAtMs;
    this.state = 'closed';
    this.connection.detach(this.id);
  }
}
