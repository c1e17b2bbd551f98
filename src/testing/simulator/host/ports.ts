/** The ports of a host as a simulated process sees them: each call goes through the host's server. */
import { hasReached } from '../../../modules/entry/index.js';
import { checkCopyStore } from '../../../supervisor/copies/index.js';
import type { CopyStore, CursorStore, EntrySource, LayoutHost } from '../../../supervisor/ports/index.js';
import type { Caller, HostServer } from './server.js';
import type { OpenHost } from './setup.js';

/** Returns those of the named methods that a port has. Each call goes to the port of the topic that is open at that time. */
function served<Port extends object, Name extends keyof Port & string>(
  server: HostServer,
  caller: Caller,
  portOf: (host: OpenHost) => Port,
  names: readonly Name[],
): Pick<Port, Name> {
  const methods = names
    .filter((name) => portOf(server.host)[name] !== undefined)
    .map((name) => {
      const invoke = async (host: OpenHost, args: unknown[]) => {
        const port = portOf(host);
        return (port[name] as (...args: unknown[]) => unknown).apply(port, args);
      };
      return [name, (...args: unknown[]) => server.call(caller, name, (host) => invoke(host, args))];
    });
  return Object.fromEntries(methods) as Pick<Port, Name>;
}

/** Has no `claim`, because one process replicates all segments. */
export function servedSource(server: HostServer, caller: Caller, source: EntrySource): EntrySource {
  const { cluster, segmentHash } = source;
  const watchMarkers = source.watchMarkers?.bind(source);
  return {
    cluster,
    segmentHash,
    ...served(server, caller, () => source, [
      'identity',
      'lastPosition',
      'acknowledged',
      'backlog',
      'holds',
      'deletedUpTo',
      'hasOnlyMarkers',
      'discardRules',
      'waitsAfter',
      'acknowledge',
      'release',
    ]),
    ...(watchMarkers && {
      watchMarkers: (segmentId, onMarkers, signal) =>
        watchMarkers(segmentId, onMarkers, AbortSignal.any([signal, caller.life])),
    }),
    layouts: (signal) => server.watch(caller, signal, (_, ending) => source.layouts(ending)),
    read: (segmentId, after, options) =>
      server.read(
        caller,
        options.signal,
        (_, signal) => source.read(segmentId, after, { ...options, signal }),
        async () => !hasReached(after, await source.lastPosition(segmentId)),
      ),
  };
}

export function servedCursors(server: HostServer, caller: Caller, cursors: CursorStore): CursorStore {
  return { isOnRemote: cursors.isOnRemote, ...served(server, caller, () => cursors, ['load', 'write']) };
}

export function servedCopies(server: HostServer, caller: Caller): CopyStore {
  const { maxEntryBytes, writeLimits } = checkCopyStore(server.host.copies);
  return {
    maxEntryBytes,
    ...(writeLimits && { writeLimits }),
    ...served(server, caller, ({ copies }) => copies, ['segment', 'update']),
    layouts: (signal) => server.watch(caller, signal, ({ copies }, ending) => copies.layouts(ending)),
  };
}

export function servedLayoutHost(server: HostServer, caller: Caller, host: LayoutHost): LayoutHost {
  const all = host as Extract<LayoutHost, { store: { commit: unknown } }> & { segments: { perform?: unknown } };
  return {
    store: {
      ...served(server, caller, () => all.store, ['load', 'commit']),
      watch: (signal) => server.watch(caller, signal, (_, ending) => host.store.watch(ending)),
    },
    segments: {
      supports: all.segments.supports,
      ...served(server, caller, () => all.segments, ['list', 'create', 'seal', 'perform']),
    },
  };
}
