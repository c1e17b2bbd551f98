/** Helpers of the suites of `RemoteTopic`: open producers, send entries that contain their position, read results. */
import { type SegmentIdentity, segmentIdentity } from '../modules/dedup-keys/internal.js';
import {
  encodeMessage,
  formatSourcePosition,
  parseEntry,
  parseSourcePosition,
  SOURCE_POSITION_PROPERTY,
  type SourcePosition,
} from '../modules/entry/index.js';
import type { HashRange } from '../modules/ring/index.js';
import type { RemoteProducer, RemoteTopic, RemoteTopicLayout, Send, SendResult } from '../supervisor/ports/index.js';
import {
  check,
  checkEqual,
  currentLayout,
  type Eventually,
  type RegisterTest,
  type SuiteSetup,
  skip,
  testsOf,
  type WithOptionalSplit,
} from './suite/index.js';

/** A fresh remote topic without entries. Give it two active segments if your host can. */
export interface RemoteTopicSetup extends SuiteSetup {
  readonly remote: RemoteTopic;
  /** Opens the same remote topic again, as a second process of the same source cluster would. */
  another(): Promise<RemoteTopic> | RemoteTopic;
  /** Returns the entries that a consumer of a segment gets, in order. */
  stored(segmentId: number): Promise<readonly Uint8Array[]> | readonly Uint8Array[];
  /** Splits an active segment into two new ones, which seals the old one. */
  split(segmentId: number): Promise<void> | void;
  /**
   * Merges two adjacent active segments into a new one, which seals the old ones. Optional: without this hook, the suite skips
   * the checks that need a merge.
   */
  readonly merge?: (leftId: number, rightId: number) => Promise<void> | void;
  /** Removes a sealed segment and its entries. */
  readonly prune?: (segmentId: number) => Promise<void> | void;
  /** Makes the remote fail when it writes the next entry to a segment, as if its disk were full. */
  readonly failNextWrite?: (segmentId: number) => Promise<void> | void;
  /** Cuts the connections of all open producers. */
  readonly disconnect?: () => Promise<void> | void;
  /** Asks the remote to delete the entries of a segment up to and including a position, if no subscription needs them. */
  readonly trim?: (segmentId: number, upTo: SourcePosition) => Promise<void> | void;
  /** Copies all that the cluster stores. The returned function puts the copy back, so that the cluster goes back in time. */
  readonly backUp?: () => Promise<() => Promise<void> | void> | (() => Promise<void> | void);
}

export type RemoteSuiteFactory = () =>
  | Promise<WithOptionalSplit<RemoteTopicSetup>>
  | WithOptionalSplit<RemoteTopicSetup>;

/** The source segment whose entries the suites send. */
export const SOURCE_SEGMENT: SegmentIdentity = segmentIdentity(5, 1);
export const OTHER_SEGMENT: SegmentIdentity = segmentIdentity(6, 1);

/** The context of a `RemoteTopic` test: the setup, one or two active segments, and a function that opens producers. */
export interface RemoteTest extends WithOptionalSplit<RemoteTopicSetup> {
  readonly eventually: Eventually;
  readonly segmentId: number;
  readonly otherId: number | undefined;
  /** Opens a producer, which is closed after the test. While an earlier producer still uses the name, it tries again. */
  open(
    segmentId: number,
    options?: { readonly from?: RemoteTopic; readonly source?: SegmentIdentity },
  ): Promise<TestedProducer>;
}

/** The optional fields of a test send. Positions are written as strings, such as `7:3`. */
export interface SendOptions {
  readonly after?: string | undefined;
  readonly lowestHash?: number;
  readonly completeTo?: string | null;
  readonly incomplete?: readonly string[];
  readonly sourceRange?: HashRange;
  readonly checksum?: number;
  /** The payload size of the test entry in bytes. By default, the payload is the entry's source position as text. */
  readonly size?: number;
}

/** An entry to send: its position and the other fields of the send. */
export type Step = readonly [position: string, options?: SendOptions];

export function presentLayout(remote: RemoteTopic): Promise<RemoteTopicLayout> {
  return currentLayout((signal) => remote.layouts(signal));
}

/** The reason to report when a test is skipped because it needs a deduplication mode that the remote does not use. */
const SKIPS = { window: 'this remote has no dedup window', readBack: 'this remote is not read back' };

/** Returns a function that registers a `RemoteTopic` test, optionally only for remotes with the given deduplication mode. */
export function remoteTestsOf(
  port: string,
  setup: RemoteSuiteFactory,
  test: RegisterTest,
  dedup?: keyof typeof SKIPS,
): (title: string, work: (made: RemoteTest) => Promise<void>) => void {
  const it = testsOf(port, setup, test);
  return (title, work) =>
    it(title, async (made) => {
      const { remote, eventually } = made;
      if (dedup !== undefined && remote.supports.dedup !== dedup) skip(SKIPS[dedup]);
      const [first, second] = (await presentLayout(remote)).active;
      check(first !== undefined, 'the setup of this suite must have an active segment');
      const lanes: TestedProducer[] = [];
      const open: RemoteTest['open'] = async (segmentId, { from = remote, source = SOURCE_SEGMENT } = {}) => {
        const results: SendResult[] = [];
        await eventually(async () => {
          const opened = await from.open(source, segmentId, (result) => results.push(result));
          if (opened.type !== 'opened') return false;
          lanes.unshift(
            new TestedProducer(opened.producer, results, textOf(opened.watermark), from.supports.failStop, eventually),
          );
          return true;
        }, 'a producer with a free name cannot be opened on an active segment');
        checkEqual(results.length, 0, 'a result arrives before the first send');
        return lanes[0] as TestedProducer;
      };
      await work({ ...made, open, segmentId: first.segmentId, otherId: second?.segmentId });
      for (const lane of lanes) await lane.close();
    });
}

/** Waits until the remote's layout contains the two segments that replace a split one, and returns their ids. */
export async function childrenOf({ remote, eventually }: RemoteTest, segmentId: number): Promise<number[]> {
  let children: number[] = [];
  await eventually(async () => {
    const { active } = await presentLayout(remote);
    children = active.filter(({ parentIds }) => parentIds.includes(segmentId)).map((child) => child.segmentId);
    return children.length > 0;
  }, 'the layout does not contain the children of a split segment');
  return children;
}

/** An open producer, with the results of its sends so far, in order. */
export class TestedProducer {
  private closed: Promise<void> | undefined;

  constructor(
    readonly producer: RemoteProducer,
    readonly results: readonly SendResult[],
    /** The watermark, as text, that the remote returned when the producer was opened. */
    readonly watermark: string | undefined,
    private readonly failStop: boolean,
    private readonly eventually: Eventually,
  ) {}

  /**
   * Sends entries and returns their results as text. Pipelines the sends only if the remote is fail-stop, which means that it
   * stores no further entries after a failed send.
   */
  async judge(...steps: readonly Step[]): Promise<string[]> {
    const before = this.results.length;
    const answered = (count: number) =>
      this.eventually(() => this.results.length >= before + count, 'a send gets no result');
    for (const [i, step] of steps.entries()) {
      this.producer.send(sendOf(...step));
      if (!this.failStop) await answered(i + 1);
    }
    await answered(steps.length);
    checkEqual(this.results.length, before + steps.length, 'there are more results than sends');
    return this.results.slice(before).map(lineOf);
  }

  /** Sends entries, and checks that all of them are stored. */
  async store(...steps: readonly Step[]): Promise<void> {
    for (const line of await this.judge(...steps)) check(line === 'stored', `a new entry gets the result ${line}`);
  }

  close(): Promise<void> {
    this.closed ??= this.producer.close();
    return this.closed;
  }
}

/** Creates a send with this position. The entry has the position in its metadata, and also as its body unless `size` is set. */
export function sendOf(
  ...[text, { after, lowestHash, completeTo, incomplete, sourceRange, checksum, size } = {}]: Step
): Send {
  const body = size === undefined ? new TextEncoder().encode(text) : new Uint8Array(size);
  const outer = {
    producerName: 'suite',
    sequenceId: 0n,
    publishTimeMs: Date.now(),
    replicatedFrom: 'suite',
    properties: [[SOURCE_POSITION_PROPERTY, text]] as const,
  };
  return {
    position: parseSourcePosition(text),
    previous: after === undefined ? undefined : parseSourcePosition(after),
    lowestHash,
    sourceRange,
    checksum,
    ...(completeTo === undefined ? {} : { completeTo: completeTo === null ? null : parseSourcePosition(completeTo) }),
    ...(incomplete && { incomplete: incomplete.map(parseSourcePosition) }),
    buffers: encodeMessage(body, { outer }),
  };
}

/** Creates sends with consecutive positions of one ledger. Each send names the position of the previous one. */
export function chain(from: number, to: number, ledger = 7): Step[] {
  const at = (entry: number) => `${ledger}:${entry}`;
  return Array.from({ length: to - from + 1 }, (_, i): Step => {
    return [at(from + i), i === 0 ? {} : { after: at(from + i - 1) }];
  });
}

function lineOf(result: SendResult): string {
  return result.type === 'partial' ? `partial ${result.partial}` : result.type;
}

export function bodiesOf(entries: readonly Uint8Array[]): string {
  return entries
    .map(parseEntry)
    .filter(({ metadata }) => metadata.markerType === undefined)
    .map(({ payload }) => new TextDecoder().decode(payload))
    .join(' ');
}

/** Checks that consumers of a segment get exactly these sends in this order. */
export async function checkConsumed(
  { stored }: Pick<RemoteTopicSetup, 'stored'>,
  segmentId: number,
  expected: string,
  rule: string,
): Promise<void> {
  const entries = await stored(segmentId);
  checkEqual(bodiesOf(entries), expected, rule);
  const markers = entries.filter((bytes) => parseEntry(bytes).metadata.markerType !== undefined);
  checkEqual(markers.length, 0, 'consumers get a barrier');
}

export function textOf(position: SourcePosition | undefined): string | undefined {
  return position === undefined ? undefined : formatSourcePosition(position);
}
