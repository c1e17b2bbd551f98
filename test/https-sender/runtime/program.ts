/** Test fixture: a fake target server, and a folder on which a test starts senders with `createHttpsSender`. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createHttpsSender, type HttpsSender, type HttpsSenderOptions } from 'isthmus/https-sender';
import { type FakeTarget, type FakeTargetOptions, startFakeTarget } from 'isthmus/https-sender/testing';
import { onTestFinished } from 'vitest';

interface Program {
  readonly target: FakeTarget;
  readonly folder: string;
  readonly lines: string[];
  readonly start: (change?: Partial<HttpsSenderOptions>) => HttpsSender;
  readonly stored: (topic?: string) => string[];
}

export async function program(options: FakeTargetOptions = {}): Promise<Program> {
  const target = await startFakeTarget(options);
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-sender-'));
  const started: HttpsSender[] = [];
  const lines: string[] = [];
  const line = (message: string, fields: object) => void lines.push(`${message} ${JSON.stringify(fields)}`);
  onTestFinished(async () => {
    for (const sender of started) await sender.stop();
    await target.down();
    rmSync(folder, { recursive: true, force: true });
  });
  const { url, caPem, credential } = target;
  const remote = { url, caPem, topic: 'orders', ...credential };
  return {
    target,
    folder,
    lines,
    start(change) {
      const sender = createHttpsSender({ folder, remote, logger: { error: line, warn: line, info: line }, ...change });
      started.push(sender);
      return sender;
    },
    stored: (topic) => target.stored(topic ?? 'orders').map(({ payload }) => Buffer.from(payload).toString()),
  };
}
