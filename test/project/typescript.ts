import type ts from 'typescript';
import { programIn } from '../../scripts/manual/compile.js';
import { root } from './manual.js';

/** Loads files with the project's compiler options, so that `isthmus` stands for today's source. */
export function programOf(files: readonly string[]): ts.Program {
  return programIn(root, files);
}
