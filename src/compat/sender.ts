/** The HTTPS sender with the options of the first release. */

import * as today from '../https-sender/index.js';
import { IsthmusError } from '../modules/errors.js';
import type { Guard } from './credentials.js';

/** @deprecated Import it from `isthmus/https-sender`, where `guard` takes the options of a guard. */
export interface SealOptions extends Omit<today.SealOptions, 'guard'> {
  readonly guard: Guard;
}

/** @deprecated Import it from `isthmus/https-sender`. */
export function sealRemote(draft: today.RemoteDraft, options: SealOptions): Promise<today.SealedDraft> {
  return today.sealRemote(draft, { ...options, guard: options.guard.options });
}

/** @deprecated Import it from `isthmus/https-sender`, where `lanes` is called `queues`. */
export interface AttachRequest extends today.AttachRequest {
  readonly lanes?: number;
}

/** @deprecated Use `LinkStatus` of `isthmus/https-sender`, where `cursors` is called `partitions`. */
export interface LinkStanding extends today.LinkStatus {
  readonly cursors: today.LinkStatus['partitions'];
}

/** @deprecated Import it from `isthmus/https-sender`. */
export interface RemoteSenderStatus extends today.RemoteSenderStatus {
  readonly links: readonly LinkStanding[];
}

/** @deprecated Import it from `isthmus/https-sender`. */
export interface RemoteSender extends today.RemoteSender {
  attach(request: AttachRequest): Promise<today.LinkAnswer>;
  status(): RemoteSenderStatus;
}

/** @deprecated Import it from `isthmus/https-sender`, where `security` replaces `isSecure`. */
export interface RemoteSenderOptions extends today.RemoteSenderOptions {
  readonly isSecure?: () => boolean;
}

/** @deprecated Import it from `isthmus/https-sender`. */
export function createRemoteSender(ports: today.RemoteSenderPorts, options: RemoteSenderOptions): RemoteSender {
  const { isSecure, ...others } = options;
  const security = isSecure && (() => ({ securityOn: isSecure(), legacyAuth: false, raftTls: true }));
  const sender = today.createRemoteSender(ports, { ...(security && { security }), ...others });
  const [attach, status] = [sender.attach.bind(sender), sender.status.bind(sender)];
  return Object.assign(sender, {
    async attach({ lanes, dryRun, ...request }: AttachRequest & { readonly dryRun?: boolean }) {
      // Without this check, a program in JavaScript would create the link that it only wanted to try.
      if (dryRun === true) throw new IsthmusError('invalidArgument', 'attach has no option dryRun any more: use test');
      return attach({ ...(lanes === undefined ? {} : { queues: lanes }), ...request });
    },
    status(): RemoteSenderStatus {
      const { links, ...others } = status();
      return { ...others, links: links.map((link) => ({ ...link, cursors: link.partitions })) };
    },
  }) as RemoteSender;
}
