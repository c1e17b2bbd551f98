import { messageOf } from '../../../modules/errors.js';
import { after } from '../../../platform/index.js';
import { BrokerSocket } from './broker-socket.js';
import { refused } from './commands.js';
import { Connection } from './connection.js';
import type { Target } from './service-url.js';
import type { Settings } from './settings.js';
import { answerChallenge, authenticate, CLIENT_VERSION, endRefused, PROTOCOL_VERSION } from './token.js';
import { type Refusal, SERVER_ERROR } from './types.js';

/** Connects to a broker, and waits until it accepts the connection or the time limit has passed. */
export function openConnection(target: Target, settings: Settings): Promise<Connection | Refusal> {
  const limitMs = settings.connectTimeoutMs;
  return new Promise<Connection | Refusal>((resolve) => {
    let refusal: Refusal | undefined;
    const socket = new BrokerSocket(target.url, settings, {
      onUp: () => void introduce(socket, target, settings),
      onCommand: ({ connected, authChallenge, error }) => {
        if (connected !== undefined) {
          cancel();
          resolve(new Connection(socket, target, settings, connected));
        } else if (authChallenge !== undefined) {
          void answerChallenge(socket, settings);
        } else if (error !== undefined) {
          refusal = refused(error.error, error.message);
          if (error.error === SERVER_ERROR.authentication) endRefused(socket, settings, error.message);
          else socket.end('lost', error.message);
        }
      },
      onEnd: ({ reason }) => {
        cancel();
        resolve(refusal ?? { type: 'unreachable', reason: `${target.url.text}: ${reason}` });
      },
    });
    const cancel = after(settings.clock, limitMs, () => socket.end('lost', `not accepted within ${limitMs} ms`));
    // Creating the socket throws if the client's TLS certificate is unusable. Report that as `unreachable` too.
  }).catch((error) => ({ type: 'unreachable', reason: `${target.url.text}: ${messageOf(error)}` }));
}

async function introduce(socket: BrokerSocket, { proxiedBroker }: Target, settings: Settings): Promise<void> {
  const authentication = await authenticate(socket, settings);
  socket.send({
    connect: {
      clientVersion: settings.clientVersion ?? CLIENT_VERSION,
      protocolVersion: PROTOCOL_VERSION,
      // Announce only token refresh. Some other feature flags would make the broker send entries in a different format.
      featureFlags: { supportsAuthRefresh: true },
      ...authentication,
      ...(proxiedBroker === undefined ? {} : { proxyToBrokerUrl: proxiedBroker }),
    },
  });
}
