/** `npm run check -- documented-programs`, after `npm run build`: a program that follows the docs of the last release must keep working. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BREAKS } from './breaks.js';
import { guard } from './guard.js';
import { installToday } from './project.js';
import { openLastRelease } from './release.js';

const scratch = mkdtempSync(join(tmpdir(), 'isthmus-documented-'));
try {
  const project = join(scratch, 'today');
  installToday(project);
  const release = await openLastRelease(join(scratch, 'release'));
  let faults = 0;
  for await (const fault of guard(project, release, BREAKS, console.log)) {
    console.error(`fault: ${fault}`);
    faults += 1;
  }
  if (faults === 0) console.log(`the documented programs of ${release.version} work`);
  else {
    console.error(
      `faults: ${faults}. Fix the package, or list a deliberate break in scripts/documented-programs/breaks.ts`,
    );
    process.exitCode = 1;
  }
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
