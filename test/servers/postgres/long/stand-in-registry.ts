/** A stand-in for Confluent's registry. The real registry of these tests has no contexts, and serves no default that does not fit. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';

export interface Registered {
  /** It can begin with a context, such as `:.prod:`. */
  readonly subject: string;
  readonly schema: unknown;
  readonly references?: readonly object[];
}

const CONTEXT = /^:\.[^:]*:/;

/** A context alone finds all its ids, and with a subject only those of that subject. A plain subject is also sought in each context. */
function finds(asked: string, { subject }: Registered): boolean {
  const context = CONTEXT.exec(asked)?.[0];
  if (context === undefined) return !CONTEXT.test(subject) || subject.replace(CONTEXT, '') === asked;
  return asked === context ? subject.startsWith(context) : subject === asked;
}

/** Returns the URL. The ids count from 1, and each subject has one version. The server ends with the test. */
export async function startStandInRegistry(all: readonly Registered[]): Promise<string> {
  const server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://127.0.0.1');
    const [, kind, name, id, version] = pathname.split('/').map(decodeURIComponent);
    const send = (status: number, body: unknown) =>
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    const sendSchema = (found: Registered) => send(200, { ...found, schema: JSON.stringify(found.schema) });

    if (kind === 'schemas') {
      const found = all[Number(id) - 1];
      if (found !== undefined && finds(searchParams.get('subject') ?? '', found)) return sendSchema(found);
      return send(404, { error_code: 40403, message: 'Schema not found' });
    }
    const found = all.find(({ subject }) => subject === name);
    if (found === undefined) return send(404, { error_code: 40401, message: 'Subject not found' });
    return version === undefined ? send(200, [1]) : sendSchema(found);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
