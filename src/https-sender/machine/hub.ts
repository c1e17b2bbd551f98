/** The state that all parts of a node's sender share: time, effects, timers and pending requests. */
import { Agenda } from './agenda.js';
import type { Compress } from './chunk.js';
import type { SenderEffect, SenderLog } from './events.js';
import type { HttpOutcome, Jitter } from './ports.js';
import type { Runnable } from './remote-health.js';
import { SpareBuffers } from './spare-buffers.js';

export interface Observed {
  tell(): void;
}

type RequestEffect = Extract<SenderEffect, { readonly type: 'request' }>;

export class Hub {
  nowMs = 0;
  readonly agenda = new Agenda();
  readonly buffers = new SpareBuffers();
  private effects: SenderEffect[] = [];
  private readonly ready = new Set<Runnable>();
  private readonly touched = new Set<Observed>();
  private readonly requests = new Map<number, (outcome: HttpOutcome) => void>();
  private nextRequest = 1;
  /** The total bytes of unsent records that waiting send queues buffer in their own memory. */
  heldBytes = 0;

  constructor(
    readonly random: Jitter,
    private readonly maxHeldBytes: number,
    readonly compress: Compress,
    /** True if the application decides what becomes of refused records. */
    readonly asksAboutRefusals = false,
  ) {}

  /** Reserves memory for copied records. Returns false, and reserves nothing, if the memory budget would be exceeded. */
  hold(bytes: number): boolean {
    if (this.maxHeldBytes <= 0 || this.heldBytes + bytes > this.maxHeldBytes) return false;
    this.heldBytes += bytes;
    return true;
  }

  emit(effect: SenderEffect): void {
    this.effects.push(effect);
  }

  log(entry: SenderLog): void {
    this.emit({ type: 'log', entry });
  }

  run(who: Runnable): void {
    this.ready.add(who);
  }

  touch(who: Observed): void {
    this.touched.add(who);
  }

  request(request: Omit<RequestEffect, 'type' | 'id'>, answered: (outcome: HttpOutcome) => void): void {
    const id = this.nextRequest++;
    this.requests.set(id, answered);
    this.emit({ type: 'request', id, ...request });
  }

  answered(id: number, outcome: HttpOutcome): void {
    const answered = this.requests.get(id);
    this.requests.delete(id);
    answered?.(outcome);
  }

  runAll(more: () => Iterable<Runnable>): void {
    for (;;) {
      for (const due of this.agenda.take(this.nowMs)) this.ready.add(due);
      for (const who of this.ready) {
        this.ready.delete(who);
        who.run();
      }
      for (const who of more()) this.ready.add(who);
      if (this.ready.size === 0) break;
    }
    for (const who of this.touched) who.tell();
    this.touched.clear();
  }

  takeEffects(): readonly SenderEffect[] {
    const { effects } = this;
    this.effects = [];
    return effects;
  }
}
