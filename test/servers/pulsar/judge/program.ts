/**
 * Runs Application.java or application.py. Each reads one command per line, `{"id": 1, "do": "send", ...}`, and answers with
 * `{"id": 1, "result": ...}` or `{"id": 1, "error": "Type", "text": "..."}`. Commands run at the same time.
 */
import { type ChildProcessWithoutNullStreams, execFile, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { CLIENT_STACK, javaTools4 } from '../../../../scripts/real-brokers/java.js';

export type Client = 'java' | 'python';

const beside = (name: string) => fileURLToPath(new URL(name, import.meta.url));
const run = promisify(execFile);

export class Program {
  private readonly waiting = new Map<number, { resolve(result: never): void; reject(error: Error): void }>();
  private readonly ended: Promise<void>;
  private log = '';
  private calls = 0;

  private constructor(private readonly child: ChildProcessWithoutNullStreams) {
    createInterface(child.stdout).on('line', (line) => {
      const { id, result, error, text } = JSON.parse(line);
      const call = this.waiting.get(id);
      this.waiting.delete(id);
      if (error === undefined) call?.resolve(result as never);
      else call?.reject(Object.assign(new Error(`${error}: ${text}`), { name: error }));
    });
    child.stderr.on('data', (text) => {
      this.log = `${this.log}${text}`.slice(-4_000);
    });
    child.stdin.on('error', () => undefined);
    this.ended = new Promise((resolve) => child.once('close', () => resolve()));
  }

  static async start(client: Client): Promise<Program> {
    if (client === 'python') {
      const env = { ...process.env, PYTHONPATH: await pythonClient() };
      return new Program(spawn('python3', [beside('application.py')], { env }));
    }
    const { java, brokerPath, options } = await javaTools4();
    const memory = ['-Xmx1g', CLIENT_STACK, '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1'];
    return new Program(spawn(java, [...memory, ...options, '-cp', brokerPath, beside('Application.java')]));
  }

  call<T>(command: string, args: object): Promise<T> {
    const id = this.calls++;
    return new Promise((resolve, reject) => {
      this.waiting.set(id, { resolve, reject });
      void this.ended.then(() => reject(new Error(`the application has ended:\n${this.log}`)));
      this.child.stdin.write(`${JSON.stringify({ ...args, id, do: command })}\n`);
    });
  }

  stop(): Promise<void> {
    this.child.stdin.end();
    return this.ended;
  }
}

/** Returns the folder with the Python client. Installs it the first time. */
export async function pythonClient(): Promise<string> {
  const requirements = beside('requirements.txt');
  const { stdout: version } = await run('python3', ['--version']).catch(() => {
    throw new Error('Python is missing: there is no python3 on the path. The tests of moves need it, with pip.');
  });
  const stamp = createHash('sha256').update(version).update(readFileSync(requirements)).digest('hex').slice(0, 12);
  const folder = beside(`../../../../node_modules/.cache/isthmus-python/${stamp}`);
  if (existsSync(folder)) return folder;
  mkdirSync(dirname(folder), { recursive: true });
  // Install under another name first, so that other test files never see an incomplete folder.
  const draft = mkdtempSync(`${folder}-`);
  try {
    await run('python3', ['-m', 'pip', 'install', '--quiet', '--target', draft, '--requirement', requirements]);
    if (!existsSync(folder)) renameSync(draft, folder);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return folder;
}
