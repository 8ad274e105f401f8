import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { FenbuError } from '../../../src/platform/base/index.ts'
import { explain } from '../../../src/tools/cli/output/explain.ts'

/** Errors that no command can raise: those of history checks and of the commit protocols. */
const OF_NO_COMMAND = /^(HISTORY|COMMIT)_/

it('prints a remedy for every error that a command can meet', async () => {
  const listed = [...readFileSync('docs/reference/errors.md', 'utf8').matchAll(/^\| `([A-Z_0-9]+)` \|/gm)]
  const codes = listed.map(([, code = '']) => code).filter((code) => !OF_NO_COMMAND.test(code))
  expect(codes.length).toBeGreaterThan(200)
  const printed = await Promise.all(codes.map((code) => explain(new FenbuError(code, 'unknown', 'why'))))
  expect(codes.filter((_, at) => !printed[at]!.includes('\n  fix      '))).toEqual([])
})
