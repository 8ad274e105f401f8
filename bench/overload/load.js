import { setTimeout as sleep } from 'node:timers/promises'
import { closedLoopRate } from '../harness/closed-loop.js'
import { median } from '../harness/statistics.js'

/**
 * Calls per second of a closed loop. Calls that end after `forMs` do not count, and neither does their time,
 * because slots are idle then, and a capacity that is too low would inflate every share of it.
 */
export async function capacityOf(call, { callers, warmUpMs, forMs }) {
  const fromMs = performance.now() + warmUpMs
  let calls = 0
  const countedCall = async () => {
    try {
      await call()
    } catch (error) {
      // All cases open their connections at once, which can make a call of the warm-up time out.
      if (performance.now() >= fromMs) throw error
      return
    }

    const atMs = performance.now() - fromMs
    if (atMs >= 0 && atMs < forMs) calls++
  }
  await closedLoopRate(countedCall, callers, warmUpMs + forMs)
  return (calls * 1_000) / forMs
}

/** Starts calls as a Poisson process, without waiting for replies. Resolves with those that ended in `forMs`. */
export async function openLoop(call, { perSecond, forMs }) {
  const startedMs = performance.now()
  const elapsedMs = () => performance.now() - startedMs
  const ended = []

  // Latency counts from the due time, so a pause of this process hides no waiting.
  const start = (dueMs) => {
    const end = (error) => ended.push({ atMs: elapsedMs(), latencyMs: elapsedMs() - dueMs, error })
    call().then(
      () => end(),
      (error) => end(error.code ?? error.message),
    )
  }
  const gapMs = () => (-Math.log(1 - Math.random()) * 1_000) / perSecond
  for (let dueMs = 0; dueMs < forMs; dueMs += gapMs()) {
    if (dueMs > elapsedMs()) await sleep(dueMs - elapsedMs())
    start(dueMs)
  }
  await sleep(Math.max(0, forMs - elapsedMs()))
  return ended.filter(({ atMs }) => atMs < forMs)
}

/** The calls that succeeded within `timeoutMs`, as shares of the capacity, after the first `skipped` windows. */
export function goodputOf(ended, { capacity, timeoutMs, windowMs, windows, skipped }) {
  const counts = Array(windows - skipped).fill(0)
  const latenciesMs = []
  const failures = {}
  for (const { atMs, latencyMs, error } of ended) {
    const window = Math.floor(atMs / windowMs) - skipped
    if (window < 0) continue

    const failure = error ?? (latencyMs > timeoutMs ? 'late' : undefined)
    if (failure === undefined) {
      counts[window]++
      latenciesMs.push(latencyMs)
    } else {
      failures[failure] = (failures[failure] ?? 0) + 1
    }
  }

  const callsPerWindow = (capacity * windowMs) / 1_000
  return {
    share: latenciesMs.length / (callsPerWindow * counts.length),
    shares: counts.map((count) => count / callsPerWindow),
    latencyMs: median(latenciesMs),
    failures,
  }
}
