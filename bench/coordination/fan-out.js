import { Load } from './load.js'
import { createNode, requestsOf, watchForGood } from './requests.js'

export const WATCHERS = 100
/** Its node is that of a connection of which there is no other. */
const WRITER = 'fan-out'

/** How often per second one change reaches all who watch, when the next one is made only then. */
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
