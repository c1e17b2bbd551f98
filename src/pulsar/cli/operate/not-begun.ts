/** A move that has not begun is usually not wrong: `isthmus run` has only not been started yet, which `check` does not report. */
export const HOW_MOVES_BEGIN =
  'A move begins when isthmus run is started with it. If that runs already, isthmus check says what prevents the move';
