/**
 * Maximum number of compression jobs in libuv's thread pool. Two of its four threads stay free for disk I/O and DNS.
 */
const RUNNING_MAX = 2

/** A job for the thread pool. The owner limits how many are queued. */
export interface PoolJob {
  /** Starts the job, which calls `done` once, asynchronously. Returns false if the job is no longer needed. */
  begin(done: () => void): boolean
}

/** Queued jobs by owner, served round-robin so that one busy connection does not delay others. */
const waiting = new Map<object, PoolJob[]>()
let running = 0

/** Queues a job. The jobs of one owner start in order. */
export function schedulePoolJob(owner: object, job: PoolJob): void {
  const jobs = waiting.get(owner)
  if (jobs === undefined) waiting.set(owner, [job])
  else jobs.push(job)
  runNext()
}

function runNext(): void {
  while (running < RUNNING_MAX) {
    const job = next()
    if (job === undefined) return
    running++
    if (!job.begin(ended)) running--
  }
}

function ended(): void {
  running--
  runNext()
}

function next(): PoolJob | undefined {
  for (const [owner, jobs] of waiting) {
    const job = jobs.shift()
    waiting.delete(owner)
    if (jobs.length > 0) waiting.set(owner, jobs)
    return job
  }
  return undefined
}
