import { Worker, type WorkerOptions } from 'node:worker_threads'
import { THREAD_CODE } from '#thread-code'
import { type Main, mainModule } from './main-module.ts'

/** Entry module of a thread. */
export type Thread = Extract<Main, `${string}-main`>

/** Starts a thread. The flags of the process, such as `--input-type`, a loader or a profiler, do not apply to it. */
export function startThread(thread: Thread, options: Pick<WorkerOptions, 'name' | 'workerData'>): Worker {
  const code = THREAD_CODE[thread]
  return new Worker(code ?? mainModule(thread), { ...options, eval: code !== undefined, execArgv: [] })
}
