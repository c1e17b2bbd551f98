/** The source of random numbers. Tests replace it to make runs repeatable. */
export interface Random {
  /** Returns a random number of at least 0 and less than 1. */
  next(): number;
}
