/** Operations per second of `inFlight` workers, each of which repeats `operation(worker)` for `forMs`. */
export async function closedLoopRate(operation, inFlight, forMs) {
  const startedMs = performance.now()
  let operations = 0
  const work = async (_, worker) => {
    while (performance.now() - startedMs < forMs) {
      await operation(worker)
      operations++
    }
  }
  await Promise.all(Array.from({ length: inFlight }, work))
  return (operations * 1000) / (performance.now() - startedMs)
}
