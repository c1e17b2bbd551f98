/** Where the commands print, and the two forms of the log. */
import type { ProblemPlace } from '../../supervisor/core/health/index.js';

export interface Print extends Pick<Console, 'log' | 'error'> {
  /** Writes a line of the log with its fields. Absent unless the log is JSON. */
  readonly entry?: Log;
}

/** What a line of the log is about. */
export interface LogFields extends ProblemPlace {
  readonly level: 'debug' | 'info' | 'warning' | 'error';
  /** The code of a problem, or the kind of an event. */
  readonly code: string;
  /** Set in the two lines of a problem. */
  readonly change?: 'began' | 'ended';
  /** The user and machine that sent a command. */
  readonly by?: string;
}

/** A message with fields is always one line. One without fields can have several. */
export type Log = (message: string, fields?: LogFields) => void;

const PLAIN: LogFields = { level: 'info', code: 'program' };

/** Prints each line of a message as a JSON object. */
export function jsonLines(output: Print): Print {
  const entry = logOf((time, fields, message) => output.log(oneLine(JSON.stringify({ time, ...fields, message }))));
  const error = (text: string) => {
    for (const line of text.split('\n')) entry(line, { ...PLAIN, level: 'error' });
  };
  return { log: (text: string) => entry(text), error, entry };
}

/** Writes lines of the form `TIME LEVEL CODE MESSAGE`. */
export function textLog(write: (line: string) => void): Log {
  return logOf((time, { level, code }, message) => write(`${time} ${level} ${code} ${oneLine(message)}`));
}

function logOf(write: (time: string, fields: LogFields, message: string) => void): Log {
  return (message, fields) => {
    const time = new Date().toISOString();
    for (const line of fields ? [message] : message.split('\n')) write(time, fields ?? PLAIN, line);
  };
}

/**
 * Writes control and format characters as the escapes of JSON. Otherwise a name or the answer of a broker could add a line to the
 * log, or move the cursor of a terminal.
 */
function oneLine(text: string): string {
  const escaped = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (found) => found.split('').map(escaped).join(''));
}
