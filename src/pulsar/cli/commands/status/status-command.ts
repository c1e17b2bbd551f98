/** The command `status`. */
import { sleepOrAbort, systemClock } from '../../../../platform/index.js';
import { type Invocation, withClusters } from '../../invocation.js';
import { readStatus } from '../../processes.js';
import { type StatusDocument, statusText, withOutageReports } from '../../status/index.js';

const WATCH_MS = 2_000;

export function statusCommand(invocation: Invocation): Promise<number> {
  const { call, print, terminal, stopped } = invocation;
  const { json, watch } = call;
  const options = {
    isDetailed: call.topic !== undefined && !call.all,
    // A script gets everything.
    isShort: !call.all && terminal.confirm !== undefined,
    suggest: call.suggest,
  };
  return withClusters(invocation, async (_, clusters) => {
    const show = async (): Promise<number> => {
      const found = await readStatus(clusters, call, options.isShort && !json);
      if (watch && !json) terminal.clear();
      if (typeof found === 'string') print.error(found);
      else print.log(json ? JSON.stringify(withOutageReports(found, call.suggest)) : statusText(found, options));
      return typeof found === 'string' || failsOn(call['fail-on'], found) ? 1 : 0;
    };
    if (!watch) return show();
    const stopping = new AbortController();
    void stopped().then(() => stopping.abort());
    while (!stopping.signal.aborted) {
      await show();
      await sleepOrAbort(systemClock, WATCH_MS, stopping.signal);
    }
    return 0;
  });
}

export function failsOn(least: string | undefined, { problems }: Pick<StatusDocument, 'problems'>): boolean {
  return least !== undefined && problems.some(({ severity }) => [least, 'critical'].includes(severity));
}
