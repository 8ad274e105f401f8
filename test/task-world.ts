import { VirtualTime } from '../sim/simulator/index.ts'

/** The environment of a background task on virtual time, without jitter, and a reporter that records its calls. */
export function virtualTaskWorld() {
  const time = new VirtualTime()
  const reports: string[] = []
  return {
    time,
    world: { clock: time.clock, timers: time.timers, random: { uint32: () => 0 } },
    reports,
    reporter: {
      failed: (error: Error) => reports.push(`${time.nowMs}: ${error.message}`),
      recovered: () => reports.push(`${time.nowMs}: recovered`),
    },
    /** Runs the timers that are due up to this time, in ms from the start. */
    async until(ms: number): Promise<void> {
      let isReached = false
      time.after(ms + 0.5 - time.nowMs, () => {
        isReached = true
      })
      await time.run(
        () => new Promise(setImmediate),
        10_000,
        () => isReached,
      )
    },
  }
}
