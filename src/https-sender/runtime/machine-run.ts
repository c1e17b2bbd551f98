/** Passes events to the state machine of a node's sender, and carries out its effects. */
import { messageOf } from '../../modules/errors.js';
import { callHost, Timer, timeOfDay } from '../../platform/index.js';
import {
  type NodeReport,
  NodeSender,
  type NodeSenderOptions,
  type PartitionName,
  type PartitionPlace,
  type RefusalDecision,
  type RefusedRecord,
  type SenderEffect,
  type SenderInput,
} from '../machine/index.js';
import type { SenderParts } from './parts.js';
import { readSlab } from './slab-reader.js';

/** Receives the durations of requests, for histograms. */
export interface RequestWatch {
  /** How long a request with records was queued by the concurrency limit, in seconds. */
  waited(remote: string, seconds: number): void;
  /** The duration of a request in seconds, including failed requests. */
  took(remote: string, seconds: number): void;
}

/** Decides what becomes of a record that the target server refuses. If it throws or rejects, the record waits. */
export type RefusalHandler<Refused = RefusedRecord> = (record: Refused) => RefusalDecision | Promise<RefusalDecision>;

type EffectOf<Type extends SenderEffect['type']> = Extract<SenderEffect, { readonly type: Type }>;

export class MachineRun {
  readonly watches = new Set<RequestWatch>();
  private readonly machine: NodeSender;
  private readonly timer: Timer;
  private readonly reads = new Map<string, AbortController>();
  private isStopped = false;

  constructor(
    private readonly parts: SenderParts,
    options: NodeSenderOptions,
    private readonly detached: (sender: string, sentAhead: readonly number[]) => void,
    private readonly onRefused?: RefusalHandler<RefusedRecord & PartitionName>,
  ) {
    this.machine = new NodeSender({ ...options, asksAboutRefusals: onRefused !== undefined });
    this.timer = new Timer(parts.clock, () => this.tell({ type: 'tick' }));
  }

  tell(input: SenderInput): void {
    for (const effect of this.machine.handle({ ...input, nowMs: this.parts.clock.now() })) this.perform(effect);
  }

  /** Returns the node's report with wall-clock timestamps, so that they are comparable with record timestamps. */
  report(): NodeReport {
    const { clock } = this.parts;
    return this.machine.report(timeOfDay(clock) - clock.now());
  }

  blockedRecord(child: string, partition: number): RefusedRecord | undefined {
    const record = this.machine.blockedRecord(child, partition);
    return record && copyOf(record);
  }

  /** Ends a partition sender, and aborts a read that waits for records. */
  detach(sender: string): void {
    this.tell({ type: 'detach', sender });
    this.reads.get(sender)?.abort();
  }

  stop(): void {
    this.isStopped = true;
    this.timer.clear();
  }

  private perform(effect: SenderEffect): void {
    switch (effect.type) {
      case 'read':
        return void this.read(effect);
      case 'write':
        return void this.write(effect);
      case 'request':
        return void this.request(effect);
      case 'refused':
        return void this.decide(effect);
      case 'wake':
        return this.timer.set(effect.atMs);
      case 'log':
        return this.parts.log.tell(effect.entry);
      case 'detached':
        return this.detached(effect.sender, effect.sentAhead);
    }
  }

  private async read({ limits, ...place }: EffectOf<'read'>): Promise<void> {
    const { sender } = place;
    const reading = new AbortController();
    this.reads.set(sender, reading);
    try {
      const slab = await readSlab(this.parts, place, limits, reading.signal);
      this.tell({ type: 'slab', sender, slab });
    } catch (error) {
      if (!reading.signal.aborted) {
        this.parts.log.repeat({ type: 'parentUnread', level: 'warn', ...nameOf(place), reason: messageOf(error) });
      }
      this.tell({ type: 'readFailed', sender });
    } finally {
      if (this.reads.get(sender) === reading) this.reads.delete(sender);
    }
  }

  private async write(place: EffectOf<'write'>): Promise<void> {
    const { sender, link, partition, offset } = place;
    try {
      await this.parts.cursors.write(link.child, link.attachEpoch, partition, offset);
    } catch (error) {
      this.parts.log.repeat({ type: 'cursorUnwritten', level: 'error', ...nameOf(place), reason: messageOf(error) });
      return this.tell({ type: 'writeFailed', sender });
    }
    this.tell({ type: 'written', sender });
  }

  private async decide({ record, ...place }: EffectOf<'refused'>): Promise<void> {
    const name = nameOf(place);
    let decision: RefusalDecision = 'wait';
    try {
      // The call is deferred, because the effects of the current event must be carried out before those of the answer.
      const answer = await Promise.resolve({ ...copyOf(record), ...name }).then(this.onRefused);
      if (answer !== 'skip' && answer !== 'wait') {
        // The log does not show the value, because it can be the record.
        throw new Error(`it returned another value, of type ${typeof answer}: expected skip or wait`);
      }
      decision = answer;
    } catch (error) {
      this.parts.log.repeat({ type: 'onRefusedFailed', level: 'error', ...name, reason: messageOf(error) });
    }
    if (!this.isStopped) this.tell({ type: 'decided', sender: place.sender, offset: record.offset, decision });
  }

  private async request({ id, remote, credential, request, timeoutMs, waitedMs }: EffectOf<'request'>): Promise<void> {
    const begunMs = performance.now();
    const outcome = await this.parts.transport.send(remote, credential, request, timeoutMs);
    const seconds = (performance.now() - begunMs) / 1000;
    for (const watch of this.watches) {
      callHost('watchRequests', () => {
        if (request.pool === 'chunk') watch.waited(remote, waitedMs / 1000);
        if (outcome.type !== 'notSent') watch.took(remote, seconds);
      });
    }
    this.tell({ type: 'answered', request: id, outcome });
  }
}

/** The application gets its own bytes, because the sender may send the record again. */
function copyOf(record: RefusedRecord): RefusedRecord {
  return { ...record, key: Buffer.from(record.key), payload: Buffer.from(record.payload) };
}

function nameOf({ link, partition }: PartitionPlace): PartitionName {
  return { parent: link.parent, partition, child: link.child };
}
