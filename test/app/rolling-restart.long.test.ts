import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { programPath } from '../built-package.ts'
import { effort } from '../effort.ts'

interface Counter {
  add(n: number): Promise<{ n: number; pid: number }>
}

/** Callers of the gateway at once. */
const CALLERS = 16

describe('providers that are restarted under load', () => {
  it('lose no call and run none twice, though the method may not be repeated: one of two, again and again', async () => {
    const { provider, load } = await mesh()
    await Promise.all([0, 1].map(provider))
    const report = await load(async (answered) => {
      for (let restart = 0; restart < 2 * effort; restart++) {
        await answered(100)
        const old = await provider(0)
        // Wait until it has served a call, so that the next restart affects calls.
        await answered(1, old.pid)
      }
    })
    expect(report).toMatchObject({ failed: [], twice: [], missing: [] })
  })

  it('lose no call and run none twice when all of them are replaced, one after the other', async () => {
    const { provider, load } = await mesh()
    const first = await Promise.all([0, 1].map(provider))
    const report = await load(async (answered) => {
      for (const { pid } of first) await answered(1, pid)
      for (const slot of [0, 1]) {
        const { pid } = await provider(slot)
        await answered(1, pid)
      }
      await answered(100)
    })
    expect(report).toMatchObject({ failed: [], twice: [], missing: [] })
    expect(report.pids).toBe(4)
  })
})

type Answered = (calls: number, pid?: number) => Promise<void>

/** A registry, a gateway, and providers in processes of their own. */
async function mesh() {
  const server = await startServer()
  onTestFinished(() => server.close())
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-rolling-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const gateway = await connect(server.url, { registry: { cacheFolder: false } })
  onTestFinished(() => gateway.close())
  const files: string[] = []
  const slots = new Map<number, ChildProcess>()

  /** Starts the provider of a slot, after stopping the previous one and waiting for its exit. */
  const provider = async (slot: number): Promise<{ pid: number }> => {
    const old = slots.get(slot)
    if (old) {
      const exited = once(old, 'exit')
      old.kill('SIGTERM')
      expect(await exited).toEqual([0, null])
    }
    const file = join(folder, `${files.length}`)
    files.push(file)
    const child = fork(programPath('test/app/rolling-process.mjs'), [server.url, file], { stdio: 'inherit' })
    onTestFinished(() => void child.kill('SIGKILL'))
    await once(child, 'message')
    slots.set(slot, child)
    return { pid: child.pid! }
  }

  /** Calls without a pause until `meanwhile` is over. */
  const load = async (meanwhile: (answered: Answered) => Promise<void>) => {
    const counter = gateway.service<Counter>('counter', { timeoutMs: 20_000 })
    const [pids, failed, sent] = [new Map<number, number>(), [] as unknown[], new Set<number>()]
    let [next, answers, over] = [0, 0, false]
    let changed = (): void => {}
    const call = async (): Promise<void> => {
      const n = next++
      sent.add(n)
      try {
        const { pid } = await counter.add(n)
        pids.set(pid, (pids.get(pid) ?? 0) + 1)
        answers++
      } catch (error) {
        failed.push(error)
      }
      changed()
    }
    const end = (): void => {
      over = true
    }
    // Also of a test that ran out of time: nothing else would stop them.
    onTestFinished(end)
    const callers = Array.from({ length: CALLERS }, async () => {
      while (!over && failed.length === 0) await call()
    })
    const answered: Answered = async (calls, pid) => {
      const count = (): number => (pid === undefined ? answers : (pids.get(pid) ?? 0))
      const from = count()
      while (count() < from + calls && failed.length === 0)
        await new Promise<void>((resolve) => {
          changed = resolve
        })
    }
    await meanwhile(answered)
    end()
    await Promise.all(callers)
    const texts = await Promise.all(files.map((file) => readFile(file, 'utf8').catch(() => '')))
    const ran = texts.flatMap((text) => text.trim().split('\n').filter(Boolean).map(Number))
    const times = new Map<number, number>()
    for (const n of ran) times.set(n, (times.get(n) ?? 0) + 1)
    return {
      calls: next,
      pids: pids.size,
      failed,
      twice: [...times].filter(([, count]) => count > 1),
      missing: [...sent].filter((n) => !times.has(n)),
    }
  }
  return { provider, load }
}
