import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { expectDemoSucceeded, installInEmptyProject, packCopy, run } from './empty-project.ts'

/** The oldest Node that brings SQLite. */
const RECENT_NODE = `node-${process.platform}-${process.arch}@22.16.0`

it('the demo needs no other package on Node 22.16', () => {
  const parent = mkdtempSync(join(tmpdir(), 'fenbu-install-'))
  onTestFinished(() => rmSync(parent, { recursive: true, force: true }))
  const project = installInEmptyProject(parent, packCopy(parent))
  run('npm', ['install', '--prefix', join(parent, 'node'), '--prefer-offline', `recent@npm:${RECENT_NODE}`])
  const node = join(parent, 'node/node_modules/recent/bin/node')
  expect(run(node, ['--version']).trim()).toBe('v22.16.0')
  expectDemoSucceeded(run(node, ['node_modules/.bin/fenbu', 'demo', '--orders', '30', '--exit'], project))
})
