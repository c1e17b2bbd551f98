/**
 * Is loaded before the program `isthmus`, and ends it when it is about to connect or to listen. By then, it has accepted its command
 * line and its configuration. So no address of a documented file is ever called.
 */
import { Server, Socket } from 'node:net';

const end = () => process.exit(Number(process.env.CODE_BEFORE_NETWORK));
Socket.prototype.connect = end;
Server.prototype.listen = end;
