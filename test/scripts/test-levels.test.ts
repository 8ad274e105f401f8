import { readdirSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { globSync } from '../../scripts/glob.js'
import { END_TO_END, filesOfCommand, levelOf, selectFiles } from '../../scripts/test-levels.js'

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

it('npm test has an end-to-end file for each module and for the shop', () => {
  const modules = readdirSync('src').filter((name) => !name.includes('.'))
  expect(Object.keys(END_TO_END).sort()).toEqual([...modules, 'shop'].sort())

  const files = filesOfCommand('unit', [])
  expect(Object.values(END_TO_END).filter((file) => !files.includes(`test/${file}`))).toEqual([])
})

it('the two test commands of the gate run each file once, except those of the deep run', () => {
  const commands = readFileSync('.ci/run', 'utf8').match(/(?<=^\s*step '.*' )npm (run )?test.*/gm)
  expect(commands).toEqual(['npm test', 'npm run test:integration'])

  const files = globSync('test', (path) => path.endsWith('.test.ts') && !path.endsWith('.deep.test.ts'))
  expect([...filesOfCommand('unit', []), ...filesOfCommand('integration', [])].sort()).toEqual(files)
})

it('npm test runs the slower files only with an argument, and never one that needs an engine', () => {
  const levels = (names) => new Set(filesOfCommand('unit', names).map(levelOf))
  expect(levels([])).toEqual(new Set(['quick']))
  expect(levels(['workflow'])).toEqual(new Set(['quick', 'slower']))
})

it.each([
  ['test/lock/new.test.ts', 'quick'],
  ['test/lock/new.long.test.ts', 'integration'],
  ['test/packaging/entry-points.test.ts', 'slower'],
])('%s has the level %s', (path, level) => {
  expect(levelOf(path)).toBe(level)
})
