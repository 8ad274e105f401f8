import { Worker, type WorkerOptions } from 'node:worker_threads'
import { THREAD_CODE } from '#thread-code'
import { packageFile } from './package-file.ts'

/** Entry module of a thread, as a path below `dist`. */
export type Thread = 'platform/host/disk/disk-thread-main' | 'server/embedded-server-main'

/** Starts a thread. The flags of the process, such as `--input-type`, a loader or a profiler, do not apply to it. */
export function startThread(thread: Thread, options: Pick<WorkerOptions, 'name' | 'workerData'>): Worker {
  const code = THREAD_CODE[thread]
  return new Worker(code ?? moduleOf(thread), { ...options, eval: code !== undefined, execArgv: [] })
}

/** A thread runs compiled code also when this file runs as source, because Node 20 cannot load TypeScript. */
function moduleOf(thread: Thread): URL {
  return packageFile(`/dist/${thread}.js`)
}
