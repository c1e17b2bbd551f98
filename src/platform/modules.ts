/**
 * Finds native packages and the files of threads at run time, starting from the file that runs: one of isthmus, or the host's
 * bundle. Bundlers must not see these names, because they cannot take native code.
 */

/** webpack replaces this name by the `require` of its output. */
declare const __non_webpack_require__: NodeJS.Require | undefined;

/** Takes the name of a package, or a path relative to the file that runs. Throws if there is no such module. */
export function resolveModule(name: string): string {
  return ownRequire().resolve(name);
}

/** Throws if the package is missing, or has no binary for this machine. */
export function loadPackage<Exports>(name: string): Exports {
  return ownRequire()(name) as Exports;
}

function ownRequire(): NodeJS.Require {
  if (typeof __non_webpack_require__ === 'function') return __non_webpack_require__;
  // webpack would warn about an imported `createRequire`. A CommonJS bundle has no `import.meta`.
  return process.getBuiltinModule('node:module').createRequire(import.meta.url ?? __filename);
}
