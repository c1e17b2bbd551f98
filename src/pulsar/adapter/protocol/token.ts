/**
 * Authenticates this client, when it connects and each time the broker requests it. If the client has a token, it is read again
 * each time, and never appears in an error message. Otherwise, the certificate of the TLS connection identifies the client.
 */
import { messageOf } from '../../../modules/errors.js';
import { callHost } from '../../../platform/index.js';
import type { BrokerSocket } from './broker-socket.js';
import type { Settings } from './settings.js';

/** The client version sent to brokers. It appears in consumer statistics, where it identifies the consumers of isthmus. */
export const CLIENT_VERSION = 'isthmus';
export const PROTOCOL_VERSION = 21;

export interface Authentication {
  readonly authMethodName: string;
  readonly authData: Uint8Array;
}

/** Answers the command AUTH_CHALLENGE, with which a broker requests the token again. */
export async function answerChallenge(socket: BrokerSocket, settings: Settings): Promise<void> {
  const response = await authenticate(socket, settings);
  if (response === undefined)
    return socket.end('authentication', 'the broker requires a token, but none is configured');
  socket.send({ authResponse: { clientVersion: CLIENT_VERSION, protocolVersion: PROTOCOL_VERSION, response } });
}

/** Ends a connection whose credentials the broker has refused, and reports that to the provider of the token. */
export function endRefused(socket: BrokerSocket, settings: Settings, reason: string): void {
  const { token } = socket;
  if (token !== undefined) callHost('onRefused', () => settings.token?.onRefused?.(token));
  socket.end('authentication', reason);
}

/** Returns the credentials for the broker, if there are any. If the token cannot be read, the connection ends. */
export async function authenticate(
  socket: BrokerSocket,
  { token, tls, isTls }: Settings,
): Promise<Authentication | undefined> {
  try {
    if (token !== undefined) {
      socket.token = await token();
      return { authMethodName: 'token', authData: Buffer.from(socket.token) };
    }
  } catch (error) {
    socket.end('authentication', `the token could not be read: ${messageOf(error)}`);
    return undefined;
  }
  // TLS authentication needs no `authData`, because the broker got the client certificate in the TLS handshake.
  return isTls && tls.certificate !== undefined ? { authMethodName: 'tls', authData: new Uint8Array() } : undefined;
}
