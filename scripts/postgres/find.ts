/** Exits with code 0 if the programs of a PostgreSQL server are installed. */
import { findPostgres, NOT_INSTALLED } from './server.js';

if (findPostgres() === undefined) {
  console.log(NOT_INSTALLED);
  process.exitCode = 1;
}
