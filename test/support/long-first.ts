import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** Returns a sequencer that starts the named test files first. Otherwise, a slow file may start last and run alone. */
export function longFirst(names: readonly string[]): typeof BaseSequencer {
  const place = ({ moduleId }: TestSpecification) => {
    const at = names.findIndex((name) => moduleId.includes(`/${name}.`));
    return at < 0 ? names.length : at;
  };
  return class extends BaseSequencer {
    /** Deals the files out in turn, so that no shard gets all the long ones. */
    override async shard(files: TestSpecification[]): Promise<TestSpecification[]> {
      const { index, count } = this.ctx.config.shard ?? { index: 1, count: 1 };
      return (await this.sort(files)).filter((_, i) => i % count === index - 1);
    }

    override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
      return [...files].sort((one, other) => place(one) - place(other) || one.moduleId.localeCompare(other.moduleId));
    }
  };
}
