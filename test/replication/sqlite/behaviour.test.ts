import { testBehaviour } from '../ready-store/behaviour.js';
import { newFile, storeIn } from './stage.js';

testBehaviour((options) => storeIn(newFile(), options));
