import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { runScenario } from './scenario.ts'
import type { TracedProtocol } from './test-node.ts'

const UPDATE = process.env['FENBU_UPDATE_TRACES'] === '1'

/** Defines a test for each scenario in the folder `traces` of `directory`. */
export function describeTraces(title: string, directory: string, protocol: TracedProtocol): void {
  const folder = join(directory, 'traces')
  describe(`${title} does, message by message, what the trace says (FENBU_UPDATE_TRACES=1 rewrites)`, () => {
    for (const file of readdirSync(folder))
      test(file.replace('.txt', '').replaceAll('-', ' '), () => {
        const path = join(folder, file)
        const text = readFileSync(path, 'utf8')
        const actual = runScenario(text, protocol)
        if (UPDATE) writeFileSync(path, actual)
        else expect(actual).toBe(text)
      })
  })
}
