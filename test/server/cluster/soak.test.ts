import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

test('npm run soak lists its runs, and their test files exist', () => {
  const { status, stdout } = spawnSync(process.execPath, ['scripts/soak.js', '--help'], { encoding: 'utf8' })
  expect([status, stdout]).toEqual([
    0,
    expect.stringMatching(/cluster .*30 minutes.*\n.*steady .*10 minutes/),
  ])
  const source = readFileSync('scripts/soak.js', 'utf8')
  const files = [...source.matchAll(/'(test\/[^']+)'/g)].map(([, file]) => file)
  expect(files.length).toBeGreaterThanOrEqual(stdout.match(/^ {2}[a-z]/gm)!.length)
  expect(files.filter((file) => !existsSync(file))).toEqual([])
})
