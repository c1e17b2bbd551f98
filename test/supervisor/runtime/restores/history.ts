/** Plays a history on a stage. Each word of the history names a step. */
import { expect } from 'vitest';
import { HIGH, LOW, type RestoreStage } from './restore-stage.js';

export type Steps = Record<string, (stage: RestoreStage) => unknown>;

const STEPS: Steps = {
  chunk: (stage) => stage.writeChunk(0),
  low: (stage) => stage.write(LOW),
  high: (stage) => stage.write(HIGH),
  split: (stage) => stage.split(0),
  merge: (stage) => stage.merge(0, 1),
  prune: (stage) => stage.prune(),
  wait: (stage) => stage.write(),
  settle: (stage) => stage.settle(),
  stop: (stage) => stage.stop(),
  start: (stage) => stage.start(),
  startWithoutLast: (stage) => stage.start(stage.withoutLast),
  giveUp: async (stage) => {
    while (stage.replicator?.status().counters.chunksGivenUp === 0) await stage.settle();
  },
};

export async function play(stage: RestoreStage, history: string, ownSteps: Steps = {}): Promise<void> {
  for (const step of history.split(' ')) await (ownSteps[step] ?? STEPS[step] ?? expect.unreachable())(stage);
}
