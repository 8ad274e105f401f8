// The deep run operates the reference application: see short-day.deep.test.ts and day.deep.test.ts.
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { buildReleases } from './releases.ts'

it('each release of the reference application compiles against the packed package', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-production-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))

  const releases = await buildReleases(folder, 'local')
  const compiled = Object.keys(releases).filter((name) => existsSync(join(releases[name], 'orders/main.js')))
  expect(compiled).toEqual(['current', 'rollback', 'next'])
})
