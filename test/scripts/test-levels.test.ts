import { readdirSync } from 'node:fs'
import { expect, it } from 'vitest'
import { selectFiles, testFiles } from '../../scripts/test-levels.js'

const FILES = [
  'test/id/forms.test.ts',
  'test/rpc/provide.test.ts',
  'test/mq/client.test.ts',
  'test/server/broker/users.test.ts',
]

it.each([
  [[], FILES],
  [['id'], [FILES[0]]],
  [['mq'], [FILES[2], FILES[3]]],
  [
    ['id', 'provide'],
    [FILES[0], FILES[1]],
  ],
  [['./test/rpc/'], [FILES[1]]],
])('selects the files of %j', (names, expected) => {
  expect(selectFiles(FILES, names)).toEqual(expected)
})

it('refuses a name that matches nothing, also beside one that matches', () => {
  expect(() => selectFiles(FILES, ['id', 'lokc'])).toThrow(/"lokc".*id, mq, rpc/s)
})

it('npm test has files for each module', () => {
  const files = testFiles('unit')
  const modules = readdirSync('src').filter((name) => !name.includes('.'))
  expect(modules.filter((name) => !files.some((file) => file.includes(`/${name}/`)))).toEqual([])
})
