import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { globSync } from '../scripts/glob.js'

/** Setup files, which Vitest evaluates again for each test file. */
const EXCEPTIONS = ['test/setup.ts', 'test/mutants/selection.ts']

/** A top-level variable, or a top-level collection that starts empty. */
const MODULE_STATE =
  /^(?:export )?(?:let \w+|const \w+[^=\n]* = (?:\[\]|\{\}|new (?:Map|Set)(?:<.*>)?\(\))$)/gm

/** A matcher that accepts any error, and so also a `TypeError` of the test itself. */
const ANY_ERROR =
  /(?<!\.not\s*)\.toThrow(?:Error)?\((?:Error)?\)|\.rejects\s*\.(?:toBeDefined\(|toBeTruthy\(|toBeInstanceOf\(Error\))/g

const files = globSync('test', (path) => path.endsWith('.ts'))
const matchesIn = (paths, pattern) =>
  paths.flatMap((path) => (readFileSync(path, 'utf8').match(pattern) ?? []).map((text) => `${path}: ${text}`))

it('no helper module keeps state from one test file to the next', () => {
  const helpers = files.filter((path) => !path.endsWith('.test.ts') && !EXCEPTIONS.includes(path))
  expect(helpers.length).toBeGreaterThan(100)
  expect(matchesIn(helpers, MODULE_STATE)).toEqual([])
})

it('a test that expects an error names its code or message', () => {
  expect(matchesIn(files, ANY_ERROR)).toEqual([])
})
