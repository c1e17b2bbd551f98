export { SCENES } from './scenes/index.js';
export { sweep } from './sweep.js';
