import { Load } from './load.js'
import { createNode, requestsOf, watchForGood } from './requests.js'

export const WATCHERS = 100
/** A connection name that no other load uses, so that its node is private. */
const WRITER = 'fan-out'

/** Changes per second that reach all watchers, each made only after the previous one has reached them. */
export async function fanOutPerSecond({ ports }, forMs) {
  const [port] = ports
  let heard = 0
  let allHeard = () => undefined
  const told = () => {
    if (++heard === WATCHERS) allHeard()
  }
  const writer = await Load.open(port)
  await writer.call(createNode(`/bench-${WRITER}`))
  const watchers = await Promise.all(Array.from({ length: WATCHERS }, () => Load.open(port, told)))
  for (const watcher of watchers) await watcher.call(watchForGood(`/bench-${WRITER}`))
  const change = requestsOf('set', WRITER)
  const startedMs = performance.now()
  let changes = 0
  for (; performance.now() - startedMs < forMs; changes++) {
    heard = 0
    const all = new Promise((resolve) => {
      allHeard = resolve
    })
    await writer.call(change(changes))
    await all
  }
  const elapsedMs = performance.now() - startedMs
  for (const one of [writer, ...watchers]) one.end()
  return (changes * 1000) / elapsedMs
}
