import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { FenbuError } from '../../src/base/index.ts'
import { explain } from '../../src/cli/explain.ts'

/** No command plays histories or commits a transaction. */
const OF_NO_COMMAND = /^(HISTORY|COMMIT)_/

it('says what to do about every error that a command may meet', async () => {
  const listed = [...readFileSync('docs/reference/errors.md', 'utf8').matchAll(/^\| `([A-Z_0-9]+)` \|/gm)]
  const codes = listed.map(([, code = '']) => code).filter((code) => !OF_NO_COMMAND.test(code))
  expect(codes.length).toBeGreaterThan(200)
  const told = await Promise.all(codes.map((code) => explain(new FenbuError(code, 'unknown', 'why'))))
  expect(codes.filter((_, at) => !told[at]!.includes('\n  do       '))).toEqual([])
})
