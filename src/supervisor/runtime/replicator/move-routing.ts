/** Gives the remote layout of a move its partitioner, which depends on the layouts of both topics. */
import { messageOf } from '../../../modules/errors.js';
import {
  type MoveOptions,
  type Partitioner,
  partitionCountOf,
  partitionerOf,
} from '../../../modules/fit-checks/internal.js';
import type { Layout } from '../../../modules/layout/index.js';
import type { RemoteTopicLayout } from '../../ports/index.js';

interface Layouts {
  readonly source?: Layout;
  readonly remote?: RemoteTopicLayout;
}

export class MoveRouting {
  private known: Layouts = {};
  private partitioner: Partitioner | undefined;

  constructor(private readonly options: MoveOptions) {}

  /** Takes a new layout. Returns the remote layout if there is a new one to use, or why the move cannot go on. */
  see(changed: Layouts): { readonly layout?: RemoteTopicLayout; readonly refusal?: string } {
    const { known } = this;
    const refusal =
      changeOf('source', known.source, changed.source) ?? changeOf('destination', known.remote, changed.remote);
    if (refusal !== undefined) return { refusal };
    this.known = { ...known, ...changed };
    const { source, remote } = this.known;
    if (source === undefined || remote === undefined) return {};
    try {
      const partitioner = partitionerOf(source, remote, this.options);
      if (this.partitioner === 'sourcePartition' && partitioner !== undefined && partitioner !== this.partitioner) {
        return { refusal: 'the source has become a scalable topic, so its keys would change their partitions' };
      }
      this.partitioner = partitioner;
      return known.source && !changed.remote ? {} : { layout: { ...remote, partitioner } };
    } catch (error) {
      return { refusal: messageOf(error) };
    }
  }
}

/** Keys change their partitions with the number of partitions, so new messages could overtake older ones. */
function changeOf(end: string, before?: Pick<Layout, 'active'>, after?: Pick<Layout, 'active'>): string | undefined {
  const [had, has] = [before && partitionCountOf(before), after && partitionCountOf(after)];
  if (had === undefined || has === undefined || had === has) return undefined;
  return `the ${end} has ${has} partitions instead of ${had}, so the move cannot keep the order of keys`;
}
