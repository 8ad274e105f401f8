import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { type Casting, playScenario } from './play.ts'
import type { Shown } from './process.ts'

const UPDATE = process.env['FENBU_UPDATE_TRACES'] === '1'

/** Defines a test for each text file of a directory, which compares the trace of its commands with the file. */
export function describeScenarios<M extends Shown>(
  who: string,
  folder: string,
  castings: Readonly<Record<string, Casting<M>>>,
): void {
  describe(`${who} does, step by step, what the scenario says (FENBU_UPDATE_TRACES=1 rewrites)`, () => {
    for (const file of readdirSync(folder)) {
      test(file, () => {
        const path = join(folder, file)
        const text = readFileSync(path, 'utf8')
        const actual = playScenario(text, castings)
        if (UPDATE) writeFileSync(path, actual)
        else expect(actual).toBe(text)
      })
    }
  })
}
