import { Load, PING_EVERY_MS } from './load.js'
import { ping } from './requests.js'

const AT_A_TIME = 200
/** Interval of the timer that spreads the pings over `PING_EVERY_MS`. */
const TURN_MS = 100

/** Opens `count` idle sessions; resolves with their cost and a function that closes them. */
export async function openIdleSessions({ ports, memoryKib }, count) {
  const before = memoryKib()
  const startedMs = performance.now()
  const sessions = []
  while (sessions.length < count) {
    const more = Math.min(AT_A_TIME, count - sessions.length)
    sessions.push(...(await Promise.all(Array.from({ length: more }, () => Load.open(ports[0])))))
  }
  const openedMs = Math.round(performance.now() - startedMs)
  const inTurn = Math.ceil((count * TURN_MS) / PING_EVERY_MS)
  let next = 0
  const timer = setInterval(() => {
    for (let i = 0; i < inTurn; i++) sessions[next++ % count].tell(ping)
  }, TURN_MS)
  return {
    openedMs,
    kibPerSession: Math.round(((memoryKib() - before) * 10) / count) / 10,
    end() {
      clearInterval(timer)
      for (const session of sessions) session.end()
    },
  }
}
