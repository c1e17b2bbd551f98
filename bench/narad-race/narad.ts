/** Starts a single Narad node, and calls its HTTP API as the administrator. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { join } from 'node:path';
import { freePort } from '../../scripts/free-ports.js';
import { LOOPBACK } from '../race/loopback.js';
import type { Stage } from '../race/stage.js';
import { until } from '../race/until.js';

export class Narad {
  constructor(
    readonly pid: number | undefined,
    readonly port: number,
    readonly password: string,
  ) {}

  /** A body that is a string is sent as it is. */
  async request(method: string, path: string, body?: object | string): Promise<{ status: number; text: string }> {
    const headers = { 'content-type': 'application/json', 'x-narad-client': 'race' };
    const call = request({ host: LOOPBACK, port: this.port, method, path, headers, auth: `admin:${this.password}` });
    call.end(typeof body === 'object' ? JSON.stringify(body) : body);
    const [response] = (await once(call, 'response')) as [IncomingMessage];
    return { status: response.statusCode ?? 0, text: Buffer.concat(await response.toArray()).toString() };
  }

  /** Returns the JSON of the response, or undefined if it has no body. Rejects unless the status is 2xx. */
  async call(method: string, path: string, body?: object | string): Promise<unknown> {
    const { status, text } = await this.request(method, path, body);
    if (status >= 300) throw new Error(`${method} ${path}: Narad responded with ${status} ${text}`);
    return text === '' ? undefined : JSON.parse(text);
  }

  /** Narad accepts a batch before its partitions have the records. */
  untilStored(topic: string, records: number): Promise<void> {
    return until(`the topic ${topic} has ${records} records`, async () => {
      const found = (await this.call('GET', `/v1/topics/${topic}`)) as { partition_stats: { next_offset: number }[] };
      return found.partition_stats.reduce((sum, partition) => sum + partition.next_offset, 0) >= records;
    });
  }
}

/** The node ends with the stage. */
export async function startNarad(stage: Stage, name: string, settings: Record<string, string> = {}): Promise<Narad> {
  const program = process.env.NARAD_BIN;
  if (!program) throw new Error('NARAD_BIN is not set: it must name a binary of Narad 3.2 or later');
  const port = await freePort();
  const password = randomBytes(18).toString('hex');
  const env = {
    // By default, Narad listens on all interfaces.
    NARAD_HTTP_ADDR: `${LOOPBACK}:${port}`,
    NARAD_CLUSTER_ADDR: `${LOOPBACK}:${await freePort()}`,
    NARAD_NODE_ID: name,
    NARAD_DATA_DIR: join(stage.folder, name),
    NARAD_ADMIN_PASSWORD: password,
    ...settings,
  };
  const server = spawn(program, ['serve'], { env, stdio: ['ignore', 'ignore', 'inherit'] });
  stage.addServer(server);
  await once(server, 'spawn');
  const narad = new Narad(server.pid, port, password);
  const succeeds = (path: string) =>
    narad.call('GET', path).then(
      () => true,
      () => false,
    );
  await until(`Narad's node ${name} is ready`, async () => {
    if (server.exitCode !== null) throw new Error(`Narad's node ${name} has ended with code ${server.exitCode}`);
    return (await succeeds('/readyz')) && succeeds('/v1/topics');
  });
  return narad;
}
