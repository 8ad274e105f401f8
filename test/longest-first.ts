import { readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** Loading the source into a new process takes about two seconds, which matters only for files shorter than this. */
const LONG_SECONDS = 20

/**
 * Starts the longest files first, so that a run does not end with one long file and idle workers. The times come from
 * `durations.json`, because Vitest's own cache is empty in a new clone. A file without a time starts before all others.
 *
 * Short files are grouped by project first: Vitest reuses a process only if the next file belongs to the same project.
 */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const recorded: Record<string, number> = JSON.parse(
      readFileSync(new URL('durations.json', import.meta.url), 'utf8'),
    )
    const secondsOf = ({ moduleId }: TestSpecification): number =>
      recorded[relative(this.ctx.config.root, moduleId).replaceAll('\\', '/')] ?? Number.MAX_SAFE_INTEGER
    const groupOf = (file: TestSpecification): string =>
      secondsOf(file) >= LONG_SECONDS ? '' : file.project.name

    return files.toSorted((a, b) => groupOf(a).localeCompare(groupOf(b)) || secondsOf(b) - secondsOf(a))
  }
}
