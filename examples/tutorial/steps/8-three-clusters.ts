/** The manual of 0.11.0 names this file for the step with three processes. */
import './6-three-clusters.js';
