/** The events of a world that the judges cannot read from the disks of the brokers. */
import type { Loop } from '../machine/loop.js';

export interface Message {
  readonly payload: string;
  readonly topic: string;
  readonly origin: string;
  readonly key: string;
  /** Rises with each message of its origin. */
  readonly number: number;
  readonly publishedAtMs: number;
  /** The subscriptions that its topic had on the origin at that time, or had had since its creation. */
  readonly subscriptions: ReadonlySet<string>;
  /** When each cluster last deleted it, or a copy of it. */
  readonly deletedAtMs: Map<string, number>;
}

export interface Direction {
  readonly topic: string;
  readonly from: string;
  readonly to: string;
}

/** Something that can delete messages. Without `topic`, it concerns all topics of the cluster. */
export interface Cause {
  readonly kind: 'policy' | 'restore' | 'recreation';
  readonly cluster: string;
  readonly topic?: string;
  readonly backupAtMs?: number;
  readonly atMs: number;
}

export class Record {
  /** By payload. */
  readonly messages = new Map<string, Message>();
  /** The payloads that the consuming application has processed, on any cluster. */
  readonly processed = new Set<string>();
  /** The duplicates that are judged. A later deletion must not change their rule. */
  readonly duplicates = new Set<string>();
  readonly verdicts: (Direction & { readonly result: string })[] = [];
  /** By topic. `firstAtMs` is the start of the first attempt. */
  readonly cutovers = new Map<string, { readonly firstAtMs: number; isRunning: boolean; isDone: boolean }>();
  /** How often each notable event has occurred. */
  readonly counts = new Map<string, number>();
  private readonly causes: Cause[] = [];

  constructor(private readonly loop: Loop) {}

  count(event: string): void {
    this.counts.set(event, (this.counts.get(event) ?? 0) + 1);
  }

  addCause(cause: Omit<Cause, 'atMs'>): void {
    this.causes.push({ ...cause, atMs: this.loop.nowMs });
  }

  /** The causes so far on the two clusters of a direction, the oldest first. */
  causesOf({ topic, from, to }: Direction): readonly Cause[] {
    return this.causes.filter((cause) => [from, to].includes(cause.cluster) && (cause.topic ?? topic) === topic);
  }
}

export const showDirection = ({ topic, from, to }: Direction): string => `${topic} from ${from} to ${to}`;
