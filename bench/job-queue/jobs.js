// Jobs have consecutive ids, so `{ firstId, count }` names those of one measurement.

/** The monotonic clock of the machine, which all processes share, in ms. */
export function clockMs() {
  return Number(process.hrtime.bigint()) / 1e6
}

export function idsOf({ firstId, count }) {
  return Array.from({ length: count }, (_, index) => firstId + index)
}

/** The time at which each job began, in the order of the ids. Throws unless the workers' logs have each job exactly once. */
export function beginningsOf({ firstId, count }, logs) {
  const beganMs = new Array(count).fill(undefined)
  for (const { ids, timesMs } of logs) {
    for (const [entry, id] of ids.entries()) {
      const index = id - firstId
      if (!(index in beganMs)) throw new Error(`job ${id} ran, but is not a job of this round`)
      if (beganMs[index] !== undefined) throw new Error(`job ${id} ran twice`)
      beganMs[index] = timesMs[entry]
    }
  }

  const missing = beganMs.indexOf(undefined)
  if (missing >= 0) throw new Error(`job ${firstId + missing} did not run`)
  return beganMs
}
