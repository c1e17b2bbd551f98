/** Simulates the cursor store of one source topic and one remote, for one process. */

import { formatSourcePosition } from '../../../../src/modules/entry/index.js';
import { laterSession } from '../../../../src/supervisor/core/replication/index.js';
import type { CursorRecord, CursorStore } from '../../../../src/supervisor/ports/index.js';
import { never, Outage } from '../../../../src/testing/simulator/process.js';
import type { Direction, ReplicatorProcess } from './direction.js';

export function cursorPort(link: Direction, process: ReplicatorProcess): CursorStore {
  const { records } = link.source.toward(link.remote.cluster);
  return {
    // No cluster of this simulation is restored, so any cluster may have the cursors.
    isOnRemote: true,
    load: () =>
      process.call('loadCursors', () => {
        if (link.fails('loadFails')) throw new Outage('the store of cursors cannot be reached');
        return new Map(records);
      }),
    write: (written) => {
      if (!process.begins('writeCursors')) return never();
      for (const [segmentId, record] of written) {
        if (record === undefined) link.checks.removing(process, segmentId);
        else link.checks.writing(process, segmentId, record);
      }
      return process.call('writeCursors', () => {
        if (link.fails('writeFailsBefore')) throw new Outage('the store of cursors did not answer');
        const later = laterSession(records, written);
        if (later !== undefined) return { type: 'fenced', session: later } as const;
        link.trace(() => `${process.name} has written ${describe(written)}`);
        link.written(process, written);
        for (const [segmentId, record] of written) {
          if (record === undefined) records.delete(segmentId);
          else records.set(segmentId, record);
        }
        link.checks.written();
        if (link.fails('writeFailsAfter')) throw new Outage('the store of cursors did not answer');
        return { type: 'written' } as const;
      });
    },
  };
}

function describe(records: ReadonlyMap<number, CursorRecord | undefined>): string {
  return [...records]
    .map(([segmentId, record]) => {
      if (record === undefined) return `${segmentId}: removed`;
      const { session, settled, checkpoints } = record;
      const places = [...checkpoints].map(([id, at]) => `${id}/${formatSourcePosition(at)}`).join(' ');
      const position = settled === undefined ? 'nothing' : formatSourcePosition(settled);
      return `${segmentId}: session ${session} settled ${position} checkpoints ${places}`;
    })
    .join(', ');
}
