import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { onTestFinished } from 'vitest'
import { bundleInto } from '../../bundle.ts'
import { namedWait } from '../../named-wait.ts'
import type { Task } from './worker-main.ts'

/** From here a bundle finds the drivers. */
const CACHE = 'node_modules/.cache'

/** Bundles a worker's program, and returns a function that starts it. The processes are killed after the test. */
export async function workerProcesses(url: string, poolSize = 3, main = 'worker-main.ts') {
  await mkdir(CACHE, { recursive: true })
  const directory = await mkdtemp(join(CACHE, 'workflow-worker-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  const program = await bundleInto(directory, join(import.meta.dirname, main), {
    plugins: [],
    sourcemap: false,
  })

  return () => {
    const child = fork(program, [url, String(poolSize)], {
      execArgv: [],
      stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
    })
    const exited = once(child, 'exit')
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
    onTestFinished(async () => {
      child.kill('SIGKILL')
      await exited
    })

    return {
      child,
      exited,
      begin: (task: Task) => child.send(task),
      /** The next event that the process reports. `what` names it if it does not come. */
      async next(what: string) {
        const { value, done } = await namedWait(what, lines.next())
        if (done) throw new Error(`The worker has exited (${await exited}) before ${what}`)
        return JSON.parse(value)
      },
    }
  }
}
