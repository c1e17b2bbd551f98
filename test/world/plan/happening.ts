/** One thing that happens in a world, and the form of its kinds. */
import type { Broker, Step } from '../broker/broker.js';
import type { World } from '../world.js';
import type { Mix } from './mix.js';

/** All happenings have the same members. Each kind uses those that it needs. */
export interface Happening {
  /** The time since the faults began. */
  readonly atMs: number;
  readonly kind: string;
  readonly cluster: string;
  readonly topic: string;
  readonly process: string;
  /** How long it lasts. */
  readonly ms: number;
  /** A random number, for the choices that depend on the state of the world. */
  readonly choice: number;
  /** If set, it waits for the next such step of a broker, and then hits that broker, topic and process. */
  readonly trigger?: Step['step'];
}

export interface Kind {
  /** The share of the seeds in which the kind is turned on. */
  readonly share: number;
  /** The shortest and the longest value of `Happening.ms`. */
  readonly ms?: readonly [number, number];
  /** Its weight among the kinds that can be the frame of a story. */
  readonly asFrame?: number;
  /** Its weight among the kinds that can be a step of a story. Default: `share`. */
  readonly asStep?: number;
  /** True if it can wait for a step of a broker. */
  readonly isSudden?: boolean;
  /** True if it can make messages vanish. Its worlds first replicate one message of each segment. */
  readonly destroys?: boolean;
  fits?(mix: Mix): boolean;
  /** The clusters that it can hit. Default: all. */
  clusters?(mix: Mix): readonly string[];
  apply(world: World, happening: Happening, broker: Broker): void;
}

export function chosen<T>({ choice }: Happening, all: readonly T[]): T | undefined {
  return all[choice % all.length];
}
