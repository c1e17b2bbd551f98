/**
 * A lane whose remote segment is sealed waits for the next layout. No layout comes if the seal is undone, as by a restore of the
 * remote. So a sealed segment is tried again for as long as the layout calls it active.
 */
import { orUndefined, sleepOrAbort } from '../../../platform/index.js';
import type { Clock, RemoteTopic } from '../../ports/index.js';

/** The layout that follows a seal usually comes within a second. */
const TRIAL_MS = 30_000;

interface SealWatch {
  readonly clock: Clock;
  readonly ending: AbortSignal;
  isActive(segmentId: number): boolean;
  onUndone(): void;
}

export function watchingSeals(open: RemoteTopic['open'], host: SealWatch): RemoteTopic['open'] {
  const { clock, ending } = host;
  const sealed = new Set<number>();
  return async (source, segmentId, onResult) => {
    const watch = async () => {
      sealed.add(segmentId);
      for (;;) {
        await sleepOrAbort(clock, TRIAL_MS, ending);
        if (ending.aborted || !host.isActive(segmentId)) return void sealed.delete(segmentId);
        const trial = await orUndefined(() => open(source, segmentId, () => undefined));
        if (trial?.type !== 'opened') continue;
        await orUndefined(() => trial.producer.close());
        return ending.aborted ? undefined : host.onUndone();
      }
    };
    const notice = ({ type }: { readonly type: string }) => {
      if (type === 'sealed' && !sealed.has(segmentId)) void watch();
    };
    const result = await open(source, segmentId, (answer) => {
      notice(answer);
      onResult(answer);
    });
    notice(result);
    return result;
  };
}
