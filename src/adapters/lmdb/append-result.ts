import type { Acceptance, OfferAnswer } from '../../modules/dedup-keys/internal.js';
import type { SourcePosition } from '../../modules/entry/index.js';

// This public type has its own file so that importing it does not pull in LMDB's typings, which fail to compile in some projects.

/**
 * The result of storing an entry. The entry is stored only if the type is `stored`.
 *
 * @deprecated Use `lmdbStorage` with `openBroker`.
 */
export type AppendResult =
  | { readonly type: 'stored'; readonly at: SourcePosition }
  /** The segment is sealed, so it accepts no more entries. */
  | { readonly type: 'sealed' }
  | Exclude<OfferAnswer, Acceptance>;
