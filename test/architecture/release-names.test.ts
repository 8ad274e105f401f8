import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { globSync } from '../../scripts/glob.js'
import { RELEASES } from '../release/released-build.js'

it('the source names releases by version, because a user cannot look up a commit', () => {
  const files = globSync('src', (path) => /\.(ts|md)$/.test(path))
  expect(files.length).toBeGreaterThan(1_000)

  const commit = new RegExp(RELEASES.join('|'))
  expect(files.filter((file) => commit.test(readFileSync(file, 'utf8')))).toEqual([])
})
