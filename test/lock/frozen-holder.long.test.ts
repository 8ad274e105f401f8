import { fork } from 'node:child_process'
import { once } from 'node:events'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { callFence, fenceMetadata, MemoryFence } from '../../src/lock/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { programPath } from '../built-package.ts'

interface Ledger {
  write(line: string): Promise<void>
}

/** Long enough for a busy machine to keep the lock, short enough to wait for its end. */
const TTL_MS = 2_000

it('refuses the write of a holder that was frozen past its lease', async () => {
  const server = await startServer({ only: ['coordination'] })
  onTestFinished(() => server.close())
  const app = await connect(server.url, { registry: { cacheFolder: false } })
  onTestFinished(() => app.close())
  const lines: string[] = []
  const fence = new MemoryFence()
  await app.provide<Ledger>('ledger', {
    async write(line) {
      fence.check('ledger', callFence())
      lines.push(line)
    },
  })

  const holder = fork(programPath('test/lock/holder-process.mjs'), [server.url, String(TTL_MS)])
  onTestFinished(() => void holder.kill('SIGKILL'))
  await once(holder, 'message')
  const write = async (): Promise<unknown> => {
    const answer = once(holder, 'message')
    holder.send('write')
    return (await answer)[0]
  }
  expect(await write()).toMatchObject({ code: 'written' })

  // A paused process is indistinguishable from a dead one, so the lock goes to the next waiter.
  holder.kill('SIGSTOP')
  const lease = await app.lock('ledger', { timeoutMs: 60_000 })
  await app.service<Ledger>('ledger', { metadata: fenceMetadata(lease.token) }).write('written by the next')
  holder.kill('SIGCONT')

  expect(await write()).toEqual({ code: 'LOCK_FENCED_OFF', held: false, reason: 'LOCK_LOST' })
  expect(lines).toEqual(['written by the frozen one', 'written by the next'])
})
