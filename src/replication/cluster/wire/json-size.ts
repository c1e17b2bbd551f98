/**
 * Estimates the memory that the values of a JSON text will take, before they exist. The length says too little: `{}` takes twenty times
 * its characters, while the boundaries of a wide topic take hardly more than theirs.
 */
import { IsthmusError } from '../../../modules/errors.js';

/** Upper bounds for V8. A field is new if no earlier object had it after the same fields, and then needs a hidden class. */
const BYTES = { object: 56, list: 48, element: 24, text: 24, character: 2, field: 8, newField: 256 };
/** V8 reuses only a limited number of hidden classes. */
const MAX_CLASSES = 1_024;
/** The values of a shorter text fit in any case. Nearly all requests are that short. */
const SHORT_LENGTH = 2 ** 18;
const MAX_DEPTH = 64;
/** The receiver copies a name several times. */
const MAX_TEXT_LENGTH = 2 ** 20;

/** Stands for an open list. An open object is the number of its class, or `UNKNOWN_CLASS`. */
const LIST = -1;
const EMPTY_CLASS = 0;
const UNKNOWN_CLASS = MAX_CLASSES + 1;

/** Throws `tooLarge`. It leaves the syntax to `JSON.parse`. */
export function checkJsonSize(name: string, json: string, maxBytes: number): void {
  if (json.length < SHORT_LENGTH) return;
  const refuse = (found: string): never => {
    throw new IsthmusError('tooLarge', `${name} has ${found}`);
  };
  const classes = new Map<string, number>();
  const open: number[] = [];
  let text = '';
  let bytes = 0;

  function takeField(): void {
    const key = `${open.pop()} ${text}`;
    const known = classes.get(key);
    // A number as a name makes an array in each object.
    if (known === undefined && classes.size < MAX_CLASSES && !/^[\d\\]/.test(text)) classes.set(key, classes.size + 1);
    open.push(classes.get(key) ?? UNKNOWN_CLASS);
    // All objects of a class share the name, which has been counted as a text.
    bytes += known === undefined ? BYTES.newField : BYTES.field - bytesOfText(text);
  }

  for (let i = 0; i < json.length; i++) {
    switch (json[i]) {
      case '{':
        open.push(EMPTY_CLASS);
        bytes += BYTES.object;
        break;
      case '[':
        open.push(LIST);
        bytes += BYTES.list;
        break;
      case '}':
      case ']':
        open.pop();
        break;
      case ',':
        if (open.at(-1) === LIST) bytes += BYTES.element;
        break;
      case ':':
        takeField();
        break;
      case '"':
        text = json.slice(i + 1, endOfText(json, i + 1));
        if (text.length > MAX_TEXT_LENGTH)
          refuse(`a text of ${text.length} characters: must have at most ${MAX_TEXT_LENGTH}`);
        bytes += bytesOfText(text);
        i += text.length + 1;
        break;
      default:
        continue;
    }
    if (open.length > MAX_DEPTH) refuse(`too deep values: must have at most ${MAX_DEPTH} levels`);
    if (bytes > maxBytes) refuse(`too many values: they must take at most ${maxBytes} bytes of memory`);
  }
}

function bytesOfText(text: string): number {
  return BYTES.text + text.length * BYTES.character;
}

/** The index of the closing quote. */
function endOfText(json: string, start: number): number {
  let end = start;
  while (end < json.length && json[end] !== '"') end += json[end] === '\\' ? 2 : 1;
  return end;
}
