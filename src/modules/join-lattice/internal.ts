/** The names that other folders need beside the published ones. */
export {
  boundariesOf,
  checkShape,
  equalCells,
  equalShapes,
  formatShape,
  joinShapes,
  parseShape,
  type Shape,
  shapeOf,
  shapeText,
} from './shape.js';
