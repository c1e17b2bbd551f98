/** A move from `old` to `east`, which can have the standby `west`, with the real commands on the simulated Pulsar. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { main } from '../../../../src/pulsar/cli/commands.js';
import type { BrokerSettings } from '../../../world/broker/broker.js';
import type { Topic } from '../../../world/broker/topic.js';
import { addressesOf } from '../../../world/on-model.js';
import { NAMESPACE, onStage, pass, type Stage } from '../../classic/stage.js';

export const SOURCE = 'geo/old/orders';
export const DESTINATION = `${NAMESPACE}/moved`;
export type Kind = 'classic' | 'scalable';

interface Options {
  readonly from?: Kind;
  readonly to?: Kind;
  readonly settings?: Partial<BrokerSettings>;
}

/** The source has the subscription `app`, and no message. */
export function onMove(
  { from = 'classic', to = 'classic', settings = {} }: Options,
  script: (move: Move) => Promise<void>,
): Promise<void> {
  return onStage({ names: ['old', 'east', 'west'], senders: [], settings }, (stage) => {
    const old = stage.broker('old');
    old.disk.namespaces.set('geo/old', {});
    if (from === 'classic') old.createClassic(SOURCE, 0);
    else old.controller.create(SOURCE, 1);
    const move = new Move(stage, to);
    move.subscribe('old');
    return script(move);
  });
}

export class Move {
  readonly settings: Record<string, unknown>;
  config: Record<string, unknown>;
  private program: ReturnType<Stage['program']> | undefined;

  constructor(
    readonly stage: Stage,
    private readonly kind: Kind,
  ) {
    this.settings = {
      from: 'old',
      to: 'east',
      as: DESTINATION,
      ...(kind === 'classic' ? { partitions: 0 } : { segments: 1 }),
    };
    this.config = { moves: { [SOURCE]: this.settings } };
  }

  topic(cluster: string): Topic {
    const broker = this.stage.broker(cluster);
    const name = cluster === 'old' ? SOURCE : DESTINATION;
    return (
      broker.disk.scalables.has(name) ? broker.controller.segmentsOf(name)[0] : broker.topic(`persistent://${name}`)
    ) as Topic;
  }

  subscribe(cluster: string): void {
    const { controller, disk } = this.stage.broker(cluster);
    const name = cluster === 'old' ? SOURCE : DESTINATION;
    const scalable = disk.scalables.get(name);
    if (scalable === undefined) this.topic(cluster).subscribe('app', 'earliest');
    else controller.subscribe(name, scalable, 'app', 'QUEUE');
  }

  write(cluster: string, count: number): void {
    for (let i = 0; i < count; i++) this.topic(cluster).append(this.stage.entry());
  }

  /** Connects a consumer of `app`, and returns the growing list of its messages. */
  consume(cluster: string, acknowledges: (index: number) => boolean = () => true): readonly string[] {
    const subscription = this.topic(cluster).subscriptions.get('app');
    if (subscription === undefined) throw new Error(`${cluster} lacks the subscription`);
    const received: string[] = [];
    const ignore = () => undefined;
    subscription.add(
      {
        clientVersion: 'app',
        address: 'app',
        permits: 1e6,
        onEndOfTopic: ignore,
        onClosed: ignore,
        onEntry({ position, payloads }) {
          if (acknowledges(received.length)) subscription.acknowledge(position, 'app');
          received.push(...payloads);
        },
      },
      'Shared',
    );
    subscription.flowAtMs = Date.now();
    subscription.deliverSoon();
    return received;
  }

  disconnect(cluster: string): void {
    this.topic(cluster).subscriptions.get('app')?.closeConsumers();
  }

  /** Replicates the destination to `west`, and syncs `app`. */
  protect(): void {
    const synced = { subscriptions: ['app'], active: 'east' };
    if (this.kind === 'classic') {
      this.stage.replicate('east', 'west');
      this.stage.replicate('west', 'east');
      this.config.classicTopics = { [DESTINATION]: synced };
    } else
      this.config.topics = {
        [DESTINATION]: {
          ...synced,
          createTopics: true,
          copyAttributes: true,
          directions: ['east -> west', 'west -> east'],
        },
      };
  }

  /** Starts the only process, with the present configuration. */
  async start(): Promise<void> {
    await this.program?.stop();
    this.program = this.stage.program('one', this.config);
    await pass(20_000);
  }

  /** Returns the exit code and the output. */
  async call(line: string): Promise<readonly [number, string]> {
    const clusters = Object.keys(this.stage.brokers).map((name) => {
      const { serviceUrl, adminUrl } = addressesOf(name);
      return [name, { serviceUrls: serviceUrl, adminUrls: adminUrl }];
    });
    const folder = mkdtempSync(join(tmpdir(), 'isthmus-move-'));
    const file = join(folder, 'isthmus.json');
    writeFileSync(file, JSON.stringify({ clusters: Object.fromEntries(clusters), ...this.config }));
    const said: string[] = [];
    const say = (text: string) => void said.push(text);
    const code = await main(
      [...line.split(' '), '--config', file],
      { log: say, error: say },
      () => new Promise(() => undefined),
    ).finally(() => rmSync(folder, { recursive: true }));
    return [code, said.join('\n')];
  }
}
