import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** Returns a sequencer that starts the named test files first. Otherwise, a slow file may start last and run alone. */
export function longFirst(names: readonly string[]): typeof BaseSequencer {
  const place = ({ moduleId }: TestSpecification) => {
    const at = names.findIndex((name) => moduleId.includes(`/${name}.`));
    return at < 0 ? names.length : at;
  };
  return class extends BaseSequencer {
    override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
      return [...files].sort((one, other) => place(one) - place(other) || one.moduleId.localeCompare(other.moduleId));
    }
  };
}
