import { CHECK_SCENES } from './checks.js';
import { CLASSIC_SCENES } from './classic.js';
import { MOVE_SCENES } from './moves.js';
import { REFUSED_CUTOVER_SCENES } from './refused-cutovers.js';
import { REFUSED_MOVE_SCENES } from './refused-moves.js';
import { SCALABLE_SCENES } from './scalable.js';
import { STANDBY_SCENES } from './standbys.js';
import { VERIFY_SCENES } from './verify.js';

export const SCENES = [
  ...CHECK_SCENES,
  ...VERIFY_SCENES,
  ...CLASSIC_SCENES,
  ...SCALABLE_SCENES,
  ...MOVE_SCENES,
  ...REFUSED_MOVE_SCENES,
  ...REFUSED_CUTOVER_SCENES,
  ...STANDBY_SCENES,
].flat();
