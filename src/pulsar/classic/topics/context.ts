import type { Context as SupervisorContext } from '../../../supervisor/runtime/supervisor/index.js';
import type { ClassicCluster } from '../ports/index.js';

/** What the parts of the classic job use of their supervisor. */
export interface Context extends Pick<SupervisorContext, 'clock' | 'random' | 'stopping' | 'codecs' | 'emit'> {
  readonly clusters: ReadonlyMap<string, ClassicCluster>;
}
