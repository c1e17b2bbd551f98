import { CLASSIC_SCENES } from './classic.js';
import { MOVE_SCENES } from './moves.js';
import { SCALABLE_SCENES } from './scalable.js';
import { VERIFY_SCENES } from './verify.js';

export const SCENES = [...VERIFY_SCENES, ...CLASSIC_SCENES, ...SCALABLE_SCENES, ...MOVE_SCENES].flat();
