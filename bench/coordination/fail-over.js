import { connect } from 'fenbu/coordination'

const CALL_MS = 30_000
/** Number of writes before the fault, and the time after it in which the longest gap is measured. */
const BEFORE = 50
const AFTER_MS = 1_000

/**
 * The longest gap between two sequential writes while the leader fails, in ms. The client knows only the surviving
 * servers.
 */
export async function failOverGapMs(servers, signal) {
  const leader = await servers.leader()
  const survivors = servers.ports.filter((_, place) => place !== leader)
  const client = connect(`zookeeper://${survivors.map((port) => `127.0.0.1:${port}`).join()}`)
  try {
    await client.ensure('/gap')
    for (let i = 0; i < BEFORE; i++) await client.set('/gap', new Uint8Array(100))
    servers.signal(leader, signal)
    const struckMs = performance.now()
    let longestMs = 0
    for (let lastMs = struckMs; lastMs < struckMs + AFTER_MS + longestMs; ) {
      // A write with an unknown outcome does not count.
      const isDone = await client.set('/gap', new Uint8Array(100), { timeoutMs: CALL_MS }).then(
        () => true,
        () => false,
      )
      if (!isDone) continue
      longestMs = Math.max(longestMs, performance.now() - lastMs)
      lastMs = performance.now()
    }
    return longestMs
  } finally {
    await servers.restart(leader)
    await client.close()
  }
}
