import { readdirSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { WARNING_TYPES } from '../../src/platform/telemetry/warning-types.ts'

const CLASS_NAMES = ['FenbuError', 'FenbuModule', 'FenbuTransport']

// The compiler checks the calls of `warn`, but neither those of `process.emitWarning` nor that each type is still in use.
it('the table has exactly the warning types that the source uses', () => {
  const used = readdirSync('src', { recursive: true })
    .filter((file) => file.endsWith('.ts') && !file.endsWith('warning-types.ts'))
    .flatMap((file) => readFileSync(`src/${file}`, 'utf8').match(/(?<=')Fenbu[A-Z]\w*(?=')/g) ?? [])
    .filter((name) => !CLASS_NAMES.includes(name))

  expect(Object.keys(WARNING_TYPES)).toEqual([...new Set(used)].sort())
})
