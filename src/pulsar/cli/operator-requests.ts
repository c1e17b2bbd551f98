/**
 * Answers the requests that commands for operators send to running processes. The requests go through the state topic of a
 * cluster, so a command needs no connection to the process that answers.
 */

import { checkVersion, NewerVersionError, show } from '../../modules/errors.js';
import { formatSourcePosition } from '../../supervisor/core/index.js';
import type { LayoutController, Replicator, TopicPage } from '../../supervisor/runtime/index.js';
import type { StateTopic } from '../adapter/index.js';
import { packStatus, type StatusRequest } from './processes.js';
import type { StatusDocument } from './status/index.js';

/**
 * The format version of requests; one without a version has version 1. Processes without this check read every unknown `action`
 * as `release`, and ignore unknown members. So a new kind of request needs a new member beside `direction`, not a new action.
 */
const VERSION = 1;

/** An operator request about one direction of a topic, sent to one process through the destination cluster's state topic. */
export interface DirectionRequest {
  readonly process: string;
  readonly topic: string;
  readonly from: string;
  /** `skip` skips held entries. `halt` suspends replication for at most a minute. `release` resumes replication. */
  readonly action: 'skip' | 'halt' | 'release';
  /** Restricts a `skip` request to the held entry of this segment. By default, the held entries of all segments are skipped. */
  readonly segmentId?: number;
  /** Restricts a `skip` request to the entry at this position, `ledger:entry`. */
  readonly position?: string;
}

/** What an operator has done to a direction. */
export interface CommandNotice {
  readonly command: 'skip' | 'pause' | 'resume' | 'accept-loss' | 'reset' | 'end' | 'cutover' | 'cutover --undo';
  readonly topic: string;
  readonly from: string;
  readonly to: string;
  readonly segmentId?: number;
  /** `user@host`, as the machine of the operator has stated it. */
  readonly by: string;
}

/** Asks a process to log a command. */
export interface NoticeRequest extends CommandNotice {
  readonly process: string;
}

export interface SkippedEntry {
  readonly segmentId: number;
  /** The position of the entry, `ledger:entry`. */
  readonly position: string;
  /** Why the entry was held. */
  readonly message: string;
}

/** A request to merge two segments, sent to the leader of each cluster through the cluster's state topic. */
export interface MergeRequest {
  readonly topic: string;
  /** The boundary between the two segments: the first hash of the right one. */
  readonly boundary: number;
}

/** The topics of this process, by `tenant/namespace/name`. */
export interface OperatedTopics {
  wake?(topic: string): Promise<unknown>;
  get(topic: string):
    | {
        direction(from: string, to: string): OperatedDirection | undefined;
        controller(cluster: string): Pick<LayoutController, 'operate'> | undefined;
      }
    | undefined;
}

export interface OperatedDirection {
  readonly replicator: Pick<Replicator, 'status' | 'skip'> | undefined;
  readonly isHalted?: boolean;
  halt(): Promise<void>;
  release(): void;
}

/** Answers requests from operator commands such as `isthmus skip`. Returns a function that stops answering. */
export function answerOperators(
  { name, state }: { readonly name: string; readonly state: Pick<StateTopic, 'process' | 'answer'> },
  topics: OperatedTopics,
  status: (page?: TopicPage) => StatusDocument,
  onCommand?: (notice: CommandNotice) => void,
): () => void {
  return state.answer((question) => {
    const {
      direction,
      merge,
      notice,
      selects,
      status: asked,
      version,
    } = question as {
      readonly version?: unknown;
      readonly direction?: DirectionRequest;
      readonly merge?: MergeRequest;
      readonly notice?: NoticeRequest;
      readonly selects?: Pick<DirectionRequest, 'process' | 'topic' | 'from'>;
      readonly status?: StatusRequest;
    };
    const answer = async (work: () => object | Promise<object>) => {
      checkVersion(`the request to ${state.process}`, version, VERSION);
      return work();
    };
    if (asked?.process === state.process) return answer(() => packStatus(status(asked.page)));
    if (notice?.process === state.process) {
      const { process: _, ...command } = notice;
      return answer(() => {
        onCommand?.(command);
        return {};
      });
    }
    if (selects?.process === state.process) {
      return answer(async () => {
        await topics.wake?.(selects.topic);
        return { isSelected: topics.get(selects.topic)?.direction(selects.from, name) !== undefined };
      });
    }
    if (direction?.process === state.process) {
      const { topic, from } = direction;
      return answer(async () => {
        if (direction.action === 'halt') await topics.wake?.(topic);
        return act(direction, topics.get(topic)?.direction(from, name));
      });
    }
    // The request is offered again after each heartbeat, so the leader answers when the topic is awake.
    if (merge !== undefined) void topics.wake?.(merge.topic);
    const controller = merge === undefined ? undefined : topics.get(merge.topic)?.controller(name);
    if (merge === undefined || controller === undefined) return undefined;
    return answer(() => {
      controller.operate({ type: 'merge', boundary: merge.boundary });
      return {};
    });
  });
}

async function act(request: DirectionRequest, direction: OperatedDirection | undefined): Promise<object> {
  const { action } = request;
  if (action === 'skip') return { skipped: skipHeld(direction?.replicator, request) };
  if (action === 'halt') {
    const wasRunning = direction?.isHalted === false;
    await direction?.halt();
    return { wasRunning };
  }
  if (action !== 'release') throw new NewerVersionError(`the request has the unknown action ${show(action)}`);
  direction?.release();
  return {};
}

function skipHeld(replicator: OperatedDirection['replicator'], only: DirectionRequest): readonly SkippedEntry[] {
  const segments = replicator?.status().segments ?? [];
  return segments.flatMap(({ segmentId, held }) => {
    if (held === undefined || (only.segmentId ?? segmentId) !== segmentId) return [];
    const { ledgerId, entryId } = held.position;
    const entry = { segmentId, position: formatSourcePosition({ ledgerId, entryId }), message: held.message };
    if ((only.position ?? entry.position) !== entry.position) return [];
    return replicator?.skip(segmentId, held.position) ? [entry] : [];
  });
}
