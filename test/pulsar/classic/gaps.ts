/** Leaves gaps in the copy of the stage's topic, and looks at their repair. */
import type { Content } from '../../world/broker/entries.js';
import { pass, type Stage, TOPIC } from './stage.js';

export const REPAIR = `verify ${TOPIC} --repair`;

/** Stores entries on `a` that its replicator to `b` never reads. */
export async function lose(stage: Stage, contents: readonly Content[]) {
  await pass();
  const topic = stage.topic('a');
  const entries = contents.map((content) => topic.append(content));
  topic.subscriptions.get('pulsar.repl.b')?.acknowledgeUpTo(topic.ledgers.last, 'operator');
  await pass();
  return entries;
}

/** The messages that consumers could ever get on a cluster, also deleted ones. Of a chunked one, that is its last chunk. */
export function delivered(stage: Stage, cluster: string): readonly string[] {
  return stage
    .broker(cluster)
    .disk.history.flatMap(({ entry }) => entry.payloads)
    .sort();
}

export async function said(stage: Stage, line: string, config: object = {}): Promise<readonly [number, string]> {
  const { code, said } = await stage.call(line, config);
  return [code, said.join('\n')];
}

/** Acts once, when `b` has stored this many further messages. */
export function afterCopies(stage: Stage, count: number, act: () => void): void {
  const broker = stage.broker('b');
  let left = count;
  Object.assign(broker.observer, {
    onStored: ({ isMarker }: Content) => !isMarker && --left === 0 && broker.soon(act),
  });
}
