import { fork } from 'node:child_process'
import { once } from 'node:events'

const ROUND_TRIP_MS = 4

/** Returns a port at which the engine is 4 ms away. The proxy is a process, so that the test's own work adds no delay. */
export async function distantPort(own, port: number | string): Promise<number> {
  const proxy = fork('bench/distance/proxy.js', [String(port), String(ROUND_TRIP_MS)], { execArgv: [] })
  own({ stop: () => void proxy.kill() })
  const [distant] = await once(proxy, 'message')
  return distant
}
