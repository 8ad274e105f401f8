import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect, it } from 'vitest'
import { LongestFirst } from '../longest-first.ts'

it('a run starts with new files, then the long ones, then the short ones project by project', async () => {
  const recorded = Object.entries(JSON.parse(readFileSync('test/durations.json', 'utf8')))
  const byTime = recorded.sort((a, b) => b[1] - a[1]).map(([path]) => path)
  const [longest, long, short, shortest] = [0, 1, byTime.length >> 1, -1].map((at) => byTime.at(at))
  const file = (name, path) => ({ project: { name }, moduleId: resolve(path) })
  const expected = [
    file('shared', 'test/new.test.ts'),
    file('shared', longest),
    file('isolated', long),
    file('isolated', shortest),
    file('shared', short),
    file('shared', shortest),
  ]

  const sequencer = new LongestFirst({ config: { root: resolve('.') } })
  expect(await sequencer.sort(expected.toReversed())).toEqual(expected)
})
