/** Finds an installed Java that can run and compile the programs of this project. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';

export const MIN_JAVA = 25;

/** Looks in JAVA_HOME, in PATH and in the usual folders, and returns the first Java that is new enough. */
export function findJava(): { home: string; version: number } | undefined {
  for (const home of javaHomes()) {
    const version = javaVersion(join(home, 'bin', 'java'));
    if (version >= MIN_JAVA) return { home, version };
  }
  return undefined;
}

function javaHomes(): string[] {
  const homes = [process.env.JAVA_HOME ?? ''];
  for (const folder of (process.env.PATH ?? '').split(delimiter)) {
    const java = join(folder, 'java');
    if (existsSync(java)) homes.push(dirname(dirname(realpathSync(java))));
  }
  const usual = ['/usr/lib/jvm', '/Library/Java/JavaVirtualMachines', '/opt/homebrew/opt', '/usr/local/opt', '/opt'];
  for (const folder of usual) {
    if (!existsSync(folder)) continue;
    for (const name of readdirSync(folder)) homes.push(join(folder, name), join(folder, name, 'Contents', 'Home'));
  }
  // Maven needs the compiler, so a Java runtime alone is not enough.
  return [...new Set(homes)].filter((home) => home !== '' && existsSync(join(home, 'bin', 'javac')));
}

/** Returns the major version of a Java installation; 0 if it is unknown. */
function javaVersion(java: string): number {
  const { stderr } = spawnSync(java, ['-version'], { encoding: 'utf8' });
  return Number(/version "(\d+)/.exec(stderr ?? '')?.[1] ?? 0);
}
