/**
 * Jobs of this process that are with the thread pool at once. It has four threads: half of them are left to disks and
 * host names, whatever is to be compressed.
 */
const RUNNING_MAX = 2

/** Work for the thread pool. Whoever makes one bounds how many of them wait. */
export interface PoolJob {
  /** Its turn has come. False if nobody wants it any more; otherwise `done` is called once, later. */
  begin(done: () => void): boolean
}

/** Whose jobs wait, in turn: a connection with many holds up no other. */
const waiting = new Map<object, PoolJob[]>()
let running = 0

/** Runs a job as soon as it is the turn of its owner; in the order in which that owner came with them. */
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
