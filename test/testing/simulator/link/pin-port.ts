/** Simulates the pin for a process that replicates to a remote without dedup state. */
import { comparePositions, formatSourcePosition } from '../../../../src/modules/entry/index.js';
import type { RemotePin } from '../../../../src/supervisor/ports/index.js';
import { Outage } from '../../../../src/testing/simulator/process.js';
import type { KnownTopic } from '../cluster/layout-stream.js';
import type { Direction, ReplicatorProcess } from './direction.js';

export interface PinPort {
  readonly pin: RemotePin;
  /** Call this before a producer is opened. Keeps the process from releasing the pin until the returned function is called. */
  hold(): Promise<() => void>;
}

/** Creates a released pin again, at the end of each segment. */
export function createPin({ source, remote }: Direction): void {
  if (!remote.released.delete(source.cluster)) return;
  for (const { segmentId, lastPosition } of remote.logs.values()) {
    if (lastPosition !== undefined) remote.pin(source.cluster).set(segmentId, lastPosition);
  }
}

export function pinPort(link: Direction, process: ReplicatorProcess, known: KnownTopic): PinPort {
  const { source, remote } = link;
  const pins = remote.pin(source.cluster);
  const holders = { now: 0, ever: 0 };
  let releasing: Promise<unknown> = Promise.resolve();
  const pin: RemotePin = {
    position: (segmentId) =>
      process.call('pinPosition', () => {
        createPin(link);
        return pins.get(segmentId);
      }),
    end: (segmentId) => process.call('pinEnd', () => remote.logs.get(segmentId)?.lastPosition),
    move: (segmentId, position) => {
      const isSameTopic = known.request();
      return process.call('movePin', () => {
        if (!isSameTopic()) throw new Outage('the topic was deleted');
        if (!remote.logs.has(segmentId)) throw new Outage(`segment ${segmentId} does not exist`);
        createPin(link);
        // The pin is a subscription, so it can only move forward.
        const before = pins.get(segmentId);
        if (before !== undefined && comparePositions(position, before) <= 0) return;
        pins.set(segmentId, position);
        link.trace(() => `${process.name} moves the pin of ${segmentId} to ${formatSourcePosition(position)}`);
        link.count('pinMoved');
      });
    },
    remove: () => process.call('removePin', () => pins.clear()),
  };
  const releasable: RemotePin = {
    ...pin,
    retains: (segmentId, position) =>
      process.call('retains', () => {
        const log = remote.logs.get(segmentId);
        const isRetained = log !== undefined && log.trimmed <= log.indexAfter(position);
        if (isRetained) link.count('outlivedPin');
        return isRetained;
      }),
    async release(isUnused) {
      const { now, ever } = holders;
      const sinceMs = link.clock.nowMs;
      if (now > 0 || !(await isUnused()) || holders.ever !== ever) return false;
      const deleting = process.call('releasePin', () => {
        if (remote.released.has(source.cluster)) return;
        link.checks.releasing(process, sinceMs);
        remote.released.add(source.cluster);
        pins.clear();
      });
      releasing = deleting.catch(() => undefined);
      await deleting;
      return true;
    },
  };
  return {
    pin: link.options.restMs === undefined ? pin : releasable,
    async hold() {
      holders.now++;
      holders.ever++;
      await releasing;
      return () => void holders.now--;
    },
  };
}
