import { spawnSync } from 'node:child_process'
import { expect, it } from 'vitest'

it('the API, configuration, command-line, error and warning references match the source (npm run docs writes them)', () => {
  const { status, stderr } = spawnSync(process.execPath, ['scripts/docs/main.js', '--check'], {
    encoding: 'utf8',
  })
  expect(stderr).toBe('')
  expect(status).toBe(0)
})
