/** The command `init`. */
import { writeFileSync } from 'node:fs';
import { initialFile, jsonSchema } from '../../config/index.js';
import type { Invocation } from '../../invocation.js';

export function init({ call, print }: Invocation): number {
  const { config: file, json, suggest } = call;
  if (call.schema) {
    print.log(JSON.stringify(jsonSchema(), null, 2));
    return 0;
  }
  const { text, notes } = initialFile(call['from-client-conf']);
  try {
    writeFileSync(file, text, { flag: 'wx' });
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    print.error(code === 'EEXIST' ? `${file} exists already and was not changed` : `cannot write ${message}`);
    return 1;
  }
  const next = `wrote ${file}. Enter your clusters, uncomment a job, and run: ${suggest(['check'])}`;
  if (json) print.log(JSON.stringify({ file, ...(notes.length > 0 && { notes }) }));
  else for (const line of [...notes, next]) print.log(line);
  return 0;
}
