import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'

const run = promisify(execFile)
const NODE = `node-${process.platform}-${process.arch}`

it("calls the application's code in the same async contexts on Node 24", async () => {
  const tools = mkdtempSync(join(tmpdir(), 'fenbu-node-'))
  onTestFinished(() => rmSync(tools, { recursive: true, force: true }))
  await run('npm', ['install', '--prefix', tools, '--prefer-offline', '--ignore-scripts', `${NODE}@24.24.0`])
  const node = join(tools, 'node_modules', NODE, 'bin/node')
  const { stdout } = await run(node, [
    'node_modules/vitest/vitest.mjs',
    'run',
    'test/platform/async-context/user-code',
  ])
  expect(stdout).toMatch(/Test Files.*1 passed/)
})
