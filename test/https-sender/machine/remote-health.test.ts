/** Tests how the sender detects failure and recovery of a remote, and how send queues wait in between. */
import { describe, expect, it } from 'vitest';
import { FlightSlots } from '../../../src/https-sender/machine/flight-slots.js';
import { type RemoteFailure, RemoteHealth, type SendPass } from '../../../src/https-sender/machine/remote-health.js';

/** Test fixture: a `RemoteHealth` on a manual clock, and send queues that keep asking it for permission to send. */
class Stage {
  nowMs = 0;
  readonly health: RemoteHealth;
  readonly passed: string[] = [];
  private readonly queues = new Map<string, { run: () => void; pass: SendPass | undefined }>();

  constructor(random = 0.5, isProven = true) {
    this.health = new RemoteHealth({ next: () => random });
    if (isProven) this.health.succeeded({ run: () => {} });
  }

  ask(...names: readonly string[]): void {
    for (const name of names) this.queue(name).run();
  }

  queue(name: string) {
    const known = this.queues.get(name);
    if (known !== undefined) return known;
    const queue = {
      pass: undefined as SendPass | undefined,
      run: () => {
        queue.pass = this.health.ask(queue, this.nowMs);
        if (queue.pass === undefined) this.health.wait(queue, 'withRecords');
        else this.passed.push(`${name}@${this.nowMs}${queue.pass.isProbe ? ' probe' : ''}`);
      },
    };
    this.queues.set(name, queue);
    return queue;
  }

  failed(name: string, reason: RemoteFailure = 'unavailable', retryAfterMs = 0): void {
    this.health.failed(this.queue(name), reason, this.nowMs, { retryAfterMs });
  }

  succeeded(name: string): void {
    this.health.succeeded(this.queue(name));
    this.settle();
  }

  until(ms: number): void {
    for (let at = this.health.dueAtMs; at !== undefined && at <= ms; at = this.health.dueAtMs) {
      this.nowMs = Math.max(this.nowMs, at);
      this.settle();
    }
    this.nowMs = ms;
    this.settle();
  }

  take(): string[] {
    return this.passed.splice(0);
  }

  private settle(): void {
    for (let due = this.health.due(this.nowMs); due.length > 0; due = this.health.due(this.nowMs)) {
      for (const waiter of due) waiter.run();
    }
  }
}

const names = (count: number) => Array.from({ length: count }, (_, n) => `queue${n}`);

describe('the health of a remote', () => {
  it('a remote counts as failing after three transient failures in a row, even if they come from different send queues', () => {
    const stage = new Stage();
    stage.ask('a', 'b', 'c');
    expect(stage.take()).toEqual(['a@0', 'b@0', 'c@0']);
    stage.failed('a');
    stage.failed('b');
    stage.succeeded('c');
    stage.failed('a');
    stage.failed('b');
    expect([stage.health.isGood, stage.health.epoch]).toEqual([true, 0]);
    stage.failed('c');
    expect([stage.health.isGood, stage.health.epoch, stage.health.failure?.backoffMs]).toEqual([false, 1, 250]);
  });

  it('each failed probe of a remote doubles the backoff, from 250 ms up to 30 s, with random jitter', () => {
    const stage = new Stage(0.75);
    for (let i = 0; i < 3; i++) stage.failed('a');
    const waits: number[] = [];
    for (let i = 0; i < 9; i++) {
      stage.ask('a');
      const from = stage.nowMs;
      stage.until(from + 30_000);
      const [probe = ''] = stage.take();
      waits.push(Number(/@(\d+\.?\d*)/.exec(probe)?.[1]) - from);
      stage.nowMs = from + (waits[i] ?? 0);
      stage.failed('a');
    }
    expect(waits).toEqual([250, 500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000].map((ms) => ms / 4));
    expect(stage.health.failure?.backoffMs).toBe(30_000);
  });

  it.each<[RemoteFailure, number, number]>([
    ['tls_failed', 0, 125],
    ['throttled', 0, 125],
    ['throttled', 7_000, 7_350],
    ['throttled', 100, 262.5],
    ['auth_failed', 0, 30_000],
  ])(
    'the result %s with a Retry-After of %i ms immediately stops all requests for %s ms',
    (reason, retryAfterMs, waitMs) => {
      const stage = new Stage();
      stage.ask('a', 'b');
      stage.take();
      stage.failed('a', reason, retryAfterMs);
      stage.ask('b');
      stage.until(waitMs - 1);
      expect(stage.take()).toEqual([]);
      stage.until(waitMs);
      expect(stage.take()).toEqual([`b@${waitMs} probe`]);
    },
  );

  it('the first 503 with Retry-After stops all requests, and a 503 for a request in flight can extend the wait', () => {
    const stage = new Stage();
    stage.health.failed(stage.queue('a'), 'unavailable', 0, { status: 503, retryAfterMs: 2_000 });
    expect([stage.health.isGood, stage.health.isDue(2_099), stage.health.isDue(2_100)]).toEqual([false, false, true]);
    stage.health.failed(stage.queue('b'), 'unavailable', 0, { status: 503, retryAfterMs: 10_000 });
    expect([stage.health.isDue(10_499), stage.health.isDue(10_500)]).toEqual([false, true]);
  });

  it('during an outage, failures of requests that were already in flight do not double the backoff, but a 401 or Retry-After can extend it', () => {
    const stage = new Stage();
    stage.failed('a', 'tls_failed');
    stage.failed('b');
    stage.failed('c', 'tls_failed');
    expect(stage.health.failure?.backoffMs).toBe(250);
    stage.failed('b', 'throttled', 10_000);
    expect([stage.health.failure?.backoffMs, stage.health.isDue(10_499), stage.health.isDue(10_500)]).toEqual([
      250,
      false,
      true,
    ]);
    stage.failed('b', 'auth_failed');
    expect([stage.health.failure?.backoffMs, stage.health.isDue(29_999), stage.health.isDue(30_000)]).toEqual([
      30_000,
      false,
      true,
    ]);
    expect(stage.health.epoch).toBe(1);
  });

  it('a remote is marked as failing after a failed probe, even if an older request has succeeded in the meantime', () => {
    const stage = new Stage();
    stage.failed('a', 'tls_failed');
    stage.ask('probe');
    stage.until(1_000);
    expect(stage.take()).toEqual(['probe@125 probe']);
    stage.succeeded('late');
    expect(stage.health.isGood).toBe(true);
    stage.failed('probe');
    expect([stage.health.isGood, stage.health.epoch]).toEqual([false, 2]);
  });

  it('if the send queue chosen to probe a failing remote sends nothing, the next queue may probe immediately', () => {
    const stage = new Stage();
    stage.failed('a', 'tls_failed');
    stage.ask('b', 'c');
    stage.until(125);
    expect(stage.take()).toEqual(['b@125 probe']);
    stage.health.handBack(stage.queue('b'));
    stage.until(126);
    expect(stage.take()).toEqual(['c@125 probe']);
  });

  it('a new remote ID or credential version resets the failure history of the remote', () => {
    const stage = new Stage();
    stage.failed('a', 'auth_failed');
    stage.ask('a');
    stage.health.reset();
    stage.until(1);
    expect(stage.take()).toEqual(['a@1 probe']);
  });

  it('until a credential has been accepted once, the sender sends one request at a time, and three failures mark the remote as failing', () => {
    const stage = new Stage(0.5, false);
    stage.ask('a', 'b', 'c');
    expect(stage.take()).toEqual(['a@0 probe']);
    stage.failed('a');
    stage.until(1);
    expect([stage.take(), stage.health.isGood]).toEqual([['b@1 probe'], true]);
    stage.succeeded('b');
    expect(stage.take()).toEqual(['c@1']);
    stage.health.reset();
    for (const name of ['a', 'b', 'c']) stage.failed(name);
    expect(stage.health.isGood).toBe(false);
  });

  it('when a remote is marked as failing, send queues lose their earlier permission to send, even if the remote then recovers', () => {
    const stage = new Stage();
    stage.ask('a');
    expect(stage.health.isValid(stage.queue('a').pass, stage.queue('a'))).toBe(true);
    stage.failed('b', 'tls_failed');
    stage.succeeded('b');
    expect(stage.health.isValid(stage.queue('a').pass, stage.queue('a'))).toBe(false);
  });
});

describe('B69 (simultaneous retries)', () => {
  it.each([30_000, 60_000])(
    'after a Retry-After of %i ms, none of 50 send queues sends earlier, and they do not all send at the same time',
    (ms) => {
      const stage = new Stage();
      for (const name of names(50)) stage.failed(name, 'throttled', ms);
      stage.ask(...names(50));
      stage.until(ms);
      expect(stage.take()).toEqual([]);
      stage.until(ms * 1.1);
      expect(stage.take()).toHaveLength(1);
      stage.succeeded('queue0');
      const opened = stage.nowMs;
      stage.until(opened + 10_000);
      const times = stage.take().map((entry) => Number(entry.split('@')[1]) - opened);
      expect(times).toHaveLength(49);
      const groups = [...new Set(times)].map((at) => [at, times.filter((time) => time === at).length]);
      expect(groups).toEqual([
        [0, 1],
        [50, 2],
        [100, 4],
        [150, 8],
        [200, 16],
        [250, 18],
      ]);
    },
  );

  it('nodes that get the same Retry-After retry at different times, up to 10 percent later', () => {
    const dueAt = [0, 0.25, 0.5, 0.999].map((random) => {
      const health = new RemoteHealth({ next: () => random });
      const waiter = { run: () => {} };
      health.failed(waiter, 'throttled', 0, { retryAfterMs: 60_000 });
      health.wait(waiter, 'withRecords');
      return Math.round(health.dueAtMs ?? 0);
    });
    expect(dueAt).toEqual([60_000, 61_500, 63_000, 65_994]);
  });
});

describe('B70 (half-open health)', () => {
  const failing = () => {
    const stage = new Stage();
    stage.failed('x', 'tls_failed');
    stage.ask(...names(100));
    stage.until(60_000);
    return stage;
  };

  it('while a probe request is in flight, all other send queues of the remote wait, however long the answer takes', () => {
    expect(failing().take()).toEqual(['queue0@125 probe']);
  });

  it('after a failed probe of the remote, the next send queue probes while the others keep waiting', () => {
    const stage = failing();
    stage.take();
    stage.failed('queue0');
    stage.ask('queue0');
    stage.until(120_000);
    expect(stage.take()).toEqual(['queue1@60250 probe']);
  });

  it('after a successful probe, send queues resume a few at a time; if the remote fails again, the rest keep waiting', () => {
    const stage = failing();
    stage.take();
    stage.succeeded('queue0');
    stage.until(stage.nowMs + 100);
    expect(stage.take()).toHaveLength(7);
    for (const name of ['queue1', 'queue2', 'queue3']) stage.failed(name);
    stage.until(stage.nowMs + 60_000);
    expect(stage.take()).toEqual(['queue8@60225 probe']);
  });

  it('while a remote recovers, a new send queue does not overtake the queues that are already waiting', () => {
    const stage = failing();
    stage.take();
    stage.succeeded('queue0');
    stage.ask('new');
    stage.until(stage.nowMs + 10_000);
    const order = stage.take().map((entry) => entry.split('@')[0]);
    expect(order).toHaveLength(100);
    expect(order[99]).toBe('new');
  });
});

describe('the limit of concurrent requests to a remote', () => {
  it('send queues get request slots in arrival order, up to an adjustable limit, and cancelled waits are skipped', () => {
    const slots = new FlightSlots();
    const taker = (name: string) => ({ name, run: () => {} });
    const [a, b, c, d] = [taker('a'), taker('b'), taker('c'), taker('d')];
    slots.limit = 1;
    expect([a, b, c, d].map((one) => slots.take(one))).toEqual([true, false, false, false]);
    slots.limit = 2;
    expect([...slots.granted()]).toEqual([b]);
    slots.leave(c);
    slots.limit = 1;
    slots.leave(a);
    expect([...slots.granted()]).toEqual([]);
    slots.leave(b);
    expect([[...slots.granted()], slots.inUse]).toEqual([[d], 1]);
  });
});
