import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { freePort } from '../../free-port.ts'

it('workers of node:cluster get a port each for port 0, and share a fixed one', async () => {
  const port = await freePort()
  const program = fileURLToPath(new URL('cluster-worker.mjs', import.meta.url))
  const { stdout } = await promisify(execFile)(process.execPath, [program, String(port)])
  const [first, second] = JSON.parse(stdout)
  expect([first.fixed, second.fixed]).toEqual([port, port])
  expect(new Set([...first.free, ...second.free]).size).toBe(8)
})
