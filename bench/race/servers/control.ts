/** The side of a host that takes the commands of the race. */
import { type Heat, type HostKind, topicsOf } from '../rows.js';
import { TopicCheck, writesOf } from '../units.js';
import { until } from '../until.js';

export interface HostSettings {
  readonly cluster: 'east' | 'west';
  readonly folder: string;
  readonly kind: HostKind;
}

export interface RaceHost {
  /** Returns the port on which the other server can reach this one. */
  listen(): Promise<number>;
  /** Starts the replication. It sends only the topics that `copy` has named. */
  start(peerPort: number): Promise<void>;
  create(topic: string, segments: number): Promise<void>;
  /** Stores each unit as a batch of a local producer. */
  fill(topic: string, writes: Iterable<readonly Buffer[]>): Promise<void>;
  copy(topic: string, heat: Heat): void;
  produce(topic: string, unit: Buffer): Promise<void>;
  hasAll(topic: string, heat: Heat): Promise<boolean>;
  /** The units of all segments. Each segment leaves out its first `skipped` units. */
  read(topic: string, skipped: number): AsyncIterable<Uint8Array>;
}

export interface Commands {
  listen(): Promise<number>;
  start(peerPort: number): Promise<void>;
  fill(heat: Heat): Promise<void>;
  /** Creates the topics whose layout is to differ from that of the source. The replication creates all others. */
  prepare(heat: Heat): Promise<void>;
  copy(heat: Heat): Promise<void>;
  untilStored(heat: Heat): Promise<void>;
  check(heat: Heat): Promise<void>;
  produce(topic: string, unit: Buffer): Promise<void>;
  subscribe(topic: string): Promise<void>;
}

export interface Call {
  readonly id: number;
  readonly name: keyof Commands;
  readonly values: readonly unknown[];
}

export type Notice =
  | { readonly type: 'result'; readonly id: number; readonly result: unknown }
  | { readonly type: 'unit'; readonly unit: Uint8Array };

export function readSettings(): HostSettings {
  return JSON.parse(process.argv[2] ?? '');
}

/** Serves the commands. Call the returned function after each request of the other server, so that a subscriber gets the new units. */
export function serveCommands(host: RaceHost): () => void {
  let deliver: (() => Promise<void>) | undefined;
  let lastDelivery: Promise<void> = Promise.resolve();
  function deliverNewUnits(): void {
    if (deliver !== undefined) lastDelivery = lastDelivery.then(deliver);
  }

  const commands: Commands = {
    listen: () => host.listen(),
    start: (peerPort) => host.start(peerPort),
    produce: (topic, unit) => host.produce(topic, unit),
    async fill(heat) {
      for (const topic of topicsOf(heat)) {
        await host.create(topic, 1);
        await host.fill(topic, writesOf(heat));
      }
    },
    async prepare(heat) {
      if (heat.destinationSegments === 1) return;
      for (const topic of topicsOf(heat)) await host.create(topic, heat.destinationSegments);
    },
    async copy(heat) {
      for (const topic of topicsOf(heat)) host.copy(topic, heat);
    },
    async untilStored(heat) {
      for (const topic of topicsOf(heat)) await until(`${topic} has all units`, () => host.hasAll(topic, heat));
    },
    async check(heat) {
      for (const topic of topicsOf(heat)) {
        const check = new TopicCheck(heat);
        for await (const unit of host.read(topic, 0)) check.add(unit);
        check.end();
      }
    },
    async subscribe(topic) {
      let delivered = 0;
      deliver = async () => {
        for await (const unit of host.read(topic, delivered)) {
          delivered++;
          notify({ type: 'unit', unit });
        }
      };
      deliverNewUnits();
    },
  };

  process.on('message', async ({ id, name, values }: Call) => {
    notify({ type: 'result', id, result: await Reflect.apply(commands[name], commands, values) });
  });
  process.on('SIGTERM', () => process.exit()).on('disconnect', () => process.exit());
  return deliverNewUnits;
}

function notify(notice: Notice): void {
  process.send?.(notice);
}
