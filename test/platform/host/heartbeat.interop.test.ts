import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'

/** As long as a disk that hangs takes for one sync, and several heartbeats. */
const SYNC_MS = 4_000
const POLL_MS = 100

test('the lock file gets heartbeats while its owner waits for one long sync', async () => {
  const root = mkdtempSync(join(tmpdir(), 'fenbu-heartbeat-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const program = `import { nodeFiles } from ${JSON.stringify(join(process.cwd(), 'dist/platform/host/disk/index.js'))}
    const files = nodeFiles(${JSON.stringify(root)})
    await files.lock('.')
    const file = await files.open('data', 'create')
    console.log('writing')
    await file.writeDurably(0, new Uint8Array(1))
    console.log('written')
    await files.close()`
  const slowSync = ['-f', '-qq', '-o', '/dev/null', '-e', `inject=fdatasync:delay_enter=${SYNC_MS * 1000}`]
  const child = spawn('strace', [...slowSync, process.execPath, '--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  onTestFinished(() => void child.kill())
  const said = child.stdout[Symbol.asyncIterator]()
  expect(String((await said.next()).value)).toBe('writing\n')
  const written = once(child.stdout, 'readable')
  const claims = new Set<string>()
  let isWritten = false
  void written.then(() => {
    isWritten = true
  })
  for (; !isWritten; await delay(POLL_MS)) claims.add(readFileSync(join(root, 'lock.1'), 'utf8'))
  expect(claims.size, 'claims that a watcher saw').toBeGreaterThanOrEqual(3)
})
