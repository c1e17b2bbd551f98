import { expect, it } from 'vitest';
import { LinkTurns, type LinkUser } from '../../../../src/supervisor/core/replication/index.js';
import { VirtualClock } from '../../../../src/testing/virtual-clock.js';

interface Topic {
  readonly user: LinkUser<Sent>;
  readonly connection: Queued[];
  /** The time that the broker takes for each entry, one after the other. Infinite if it never answers. */
  readonly workMs: number;
  freeAtMs: number;
  /** For each answer, the time since the offer. */
  delays: number[];
  onAnswer?: () => void;
}

interface Sent {
  readonly bytes: number;
  readonly topic: Topic;
  readonly offeredAtMs: number;
}

interface Queued {
  readonly sent: Sent;
  left: number;
}

const PACKET_BYTES = 9_000;

/** A link on a virtual clock. It has one queue, or serves the queues of its 16 connections in rotation, as a kernel does. */
class Path {
  readonly clock = new VirtualClock(0);
  readonly turns = new LinkTurns<Sent>();
  private readonly topics: Topic[] = [];
  private readonly connections = Array.from({ length: 16 }, (): Queued[] => []);
  private readonly busy: Queued[][] = [];
  private freeAtMs = 0;
  private storedBytes = 0;

  constructor(
    public mbit: number,
    public roundTripMs: number,
    private readonly queues: 'one' | 'many' = 'one',
  ) {
    if (queues === 'many') this.every(1, () => this.rotate());
    this.every(50, () => this.serve());
  }

  /** Topics that lag, and always have `depth` entries to send. */
  backlogs(count: number, bytes: number, depth: number, workMs = 0): Topic[] {
    return Array.from({ length: count }, () => {
      const topic = this.topic(workMs);
      topic.user.isUpToDate = false;
      topic.onAnswer = () => this.offer(topic, bytes);
      for (let i = 0; i < depth; i++) this.offer(topic, bytes);
      return topic;
    });
  }

  steady(bytes: number, everyMs: number): Topic {
    const topic = this.topic(0);
    this.every(everyMs, () => this.offer(topic, bytes));
    return topic;
  }

  /** Lets the link settle, and returns the share of it that is used in the next 20 s. */
  measure(settleMs = 20_000): number {
    this.clock.advance(settleMs);
    this.storedBytes = 0;
    for (const topic of this.topics) topic.delays = [];
    this.clock.advance(20_000);
    return this.storedBytes / (this.mbit * 125 * 20_000);
  }

  private topic(workMs: number): Topic {
    const connection = this.connections[this.topics.length % this.connections.length] ?? [];
    const topic = { user: this.turns.join(connection), connection, workMs, freeAtMs: 0, delays: [] };
    this.topics.push(topic);
    return topic;
  }

  every(ms: number, act: () => void): void {
    act();
    this.clock.schedule(ms, () => this.every(ms, act));
  }

  private offer(topic: Topic, bytes: number): void {
    const sent = { bytes, topic, offeredAtMs: this.clock.nowMs };
    if (this.turns.offer(topic.user, sent, this.clock.nowMs)) this.transmit(sent);
    else this.serve();
  }

  private serve(): void {
    const { nowMs } = this.clock;
    for (let sent = this.turns.next(nowMs); sent !== undefined; sent = this.turns.next(nowMs)) this.transmit(sent);
  }

  private transmit(sent: Sent): void {
    const { connection } = sent.topic;
    if (this.queues === 'one') {
      this.freeAtMs = Math.max(this.freeAtMs, this.clock.nowMs) + sent.bytes / (this.mbit * 125);
      this.arrive(sent);
    } else if (connection.push({ sent, left: sent.bytes }) === 1) this.busy.push(connection);
  }

  private rotate(): void {
    this.freeAtMs = Math.max(this.freeAtMs, this.clock.nowMs - 1);
    while (this.freeAtMs < this.clock.nowMs) {
      const connection = this.busy.shift();
      const first = connection?.[0];
      if (connection === undefined || first === undefined) return;
      this.freeAtMs += Math.min(first.left, PACKET_BYTES) / (this.mbit * 125);
      first.left -= PACKET_BYTES;
      if (first.left <= 0) this.arrive((connection.shift() as Queued).sent);
      if (connection.length > 0) this.busy.push(connection);
    }
  }

  private arrive({ bytes, topic, offeredAtMs }: Sent): void {
    const { clock } = this;
    topic.freeAtMs = Math.max(topic.freeAtMs, this.freeAtMs + this.roundTripMs) + topic.workMs;
    clock.schedule(Math.max(0, Math.ceil(topic.freeAtMs - clock.nowMs)), () => {
      this.storedBytes += bytes;
      topic.delays.push(clock.nowMs - offeredAtMs);
      this.turns.answered(topic.user, true, clock.nowMs);
      topic.onAnswer?.();
      this.serve();
    });
  }
}

const longest = ({ delays }: Topic) => (delays.length === 0 ? Number.POSITIVE_INFINITY : Math.max(...delays));

it.each([
  { mbit: 1, roundTripMs: 20, topics: 50, bytes: 2_000, mostMs: 1_000 },
  { mbit: 10, roundTripMs: 80, topics: 50, bytes: 30_000, mostMs: 500 },
  { mbit: 100, roundTripMs: 1, topics: 1_000, bytes: 100_000, mostMs: 250 },
  { mbit: 100, roundTripMs: 80, topics: 1, bytes: 100_000, mostMs: 400 },
  { mbit: 100, roundTripMs: 80, topics: 50, bytes: 5_000_000, mostMs: 2_000 },
  { mbit: 2_000, roundTripMs: 300, topics: 8, bytes: 1_000_000, mostMs: 800 },
])(
  '$topics backlogs with entries of $bytes bytes fill $mbit Mbit/s at $roundTripMs ms, and a thin topic stays prompt',
  ({ mbit, roundTripMs, topics, bytes, mostMs }) => {
    const path = new Path(mbit, roundTripMs);
    const thin = path.steady(200, 200);
    path.measure(0);
    path.backlogs(topics, bytes, Math.ceil(1_000 / topics));
    expect(path.measure()).toBeGreaterThan(0.95);
    expect(longest(thin)).toBeLessThan(mostMs);
  },
);

it.each([
  { topics: 24, roundTripMs: 80, bytes: 100_000 },
  { topics: 48, roundTripMs: 20, bytes: 100_000 },
  { topics: 48, roundTripMs: 20, bytes: 10_000 },
  { topics: 128, roundTripMs: 20, bytes: 100_000 },
])(
  'a thin topic stays prompt on its connection, which has a queue of its own, beside $topics backlogs of $bytes bytes an entry',
  ({ topics, roundTripMs, bytes }) => {
    const path = new Path(100, roundTripMs, 'many');
    const thin = path.steady(200, 200);
    for (let i = 0; i < topics; i++) {
      path.clock.advance(500);
      path.backlogs(1, bytes, Math.ceil(100_000_000 / bytes / topics));
    }
    expect(path.measure(10_000)).toBeGreaterThan(0.95);
    expect(thin.delays.sort((a, b) => a - b)[thin.delays.length >> 1]).toBeLessThan(450 + roundTripMs);
  },
);

it('a topic that is up to date and needs most of the link stays up to date, and the backlogs share the rest equally', () => {
  const path = new Path(100, 80);
  const backlogs = path.backlogs(100, 100_000, 2);
  const busy = path.steady(100_000, 10);
  path.measure();
  expect(longest(busy)).toBeLessThan(500);
  for (const { delays } of backlogs) expect([4, 5, 6]).toContain(delays.length);
});

it('a backlog of small entries gets its share of the bytes, although its memory holds only a few at a time', () => {
  const path = new Path(100, 1);
  path.backlogs(1_000, 100_000, 1);
  const [small] = path.backlogs(1, 250, 20);
  path.measure();
  expect((small?.delays.length ?? 0) * 250).toBeGreaterThan(100_000);
});

it('a shortened queue keeps the link full, and lets other traffic pass sooner', () => {
  const path = new Path(100, 1);
  const thin = path.steady(200, 200);
  path.backlogs(100, 100_000, 2);
  path.every(1_000, () => path.clock.nowMs < 40_000 && path.turns.shortenQueue(path.clock.nowMs + 5_000));
  expect(path.measure()).toBeGreaterThan(0.95);
  expect(longest(thin)).toBeLessThan(75);
  path.measure();
  expect(longest(thin)).toBeGreaterThan(150);
});

it('a backlog advances even if the topics that are up to date want more than the link has', () => {
  const path = new Path(100, 80);
  const [backlog] = path.backlogs(1, 100_000, 20);
  path.steady(100_000, 5);
  path.measure();
  expect(backlog?.delays.length).toBeGreaterThan(100);
});

it.each([
  { count: 30, what: 'never get an answer', workMs: Number.POSITIVE_INFINITY },
  ...[10, 20, 30, 31, 45].map((count) => ({ count, what: 'are throttled', workMs: 2_000 })),
])('$count topics that $what do not keep another backlog from filling the link', ({ count, workMs }) => {
  const path = new Path(100, 20);
  path.backlogs(count, 100_000, 20, workMs);
  path.backlogs(1, 100_000, 80);
  expect(path.measure()).toBeGreaterThan(0.95);
});

it.each([{ mbit: 20 }, { mbit: 400 }, { roundTripMs: 400 }])(
  'the window follows a link that changes to %o',
  (change) => {
    const path = new Path(100, 5);
    const thin = path.steady(200, 200);
    path.backlogs(50, 100_000, 10);
    path.measure(0);
    Object.assign(path, change);
    expect(path.measure()).toBeGreaterThan(0.95);
    expect(longest(thin)).toBeLessThan(2 * path.roundTripMs + 300);
  },
);
