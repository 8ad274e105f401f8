import { execFileSync } from 'node:child_process'
import { relative } from 'node:path'
import { expect, it } from 'vitest'
import { globSync } from '../../scripts/glob.js'

it('each test file belongs to one project of Vitest, apart from the repeats with in-process calls', () => {
  const list = ['node_modules/vitest/vitest.mjs', 'list', '--filesOnly', '--json']
  const listed = JSON.parse(execFileSync(process.execPath, list, { encoding: 'utf8' }))
  const files = listed
    .filter(({ projectName }) => projectName !== 'in-process')
    .map(({ file }) => relative('.', file))
  expect(files.sort()).toEqual(globSync('test', (path) => path.endsWith('.test.ts')))
})
